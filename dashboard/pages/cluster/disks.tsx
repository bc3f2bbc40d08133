/** The columns about a device's disk, and the table of background jobs. */
import type { Device, Health, Job } from '../../api/cloud.ts';
import { Section } from '../../components/layout.tsx';
import { State } from '../../components/state.tsx';
import { type Column, Table, textColumn } from '../../components/table.tsx';
import { formatDateTime, integer, latency, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { StatusText } from './status-text.tsx';

const diskOf = ({ disk, lastDisk }: Device) => disk ?? lastDisk;
const serialsOf = (device: Device) =>
  (diskOf(device)?.drives ?? []).flatMap(({ serial }) => serial ?? []).join(', ');

function smartOf({ disk }: Device): string {
  const reports = disk?.drives.flatMap(({ smart }) => smart ?? []) ?? [];
  if (reports.length === 0) return '';
  return reports.every(({ passed }) => passed) ? 'ok' : 'failed';
}

function DiskName({ of }: { readonly of: Device }) {
  const { mountPoint, blockDevice } = diskOf(of) ?? {};
  return (
    <>
      <bdi>{mountPoint}</bdi>{' '}
      <small class="line">
        <bdi>
          {[of.class?.toUpperCase(), blockDevice, serialsOf(of)].filter(Boolean).join(' · ')}
        </bdi>
      </small>
    </>
  );
}

function DiskHealth({ of }: { readonly of: Device }) {
  const words = p.cluster.disks;
  if (!of.disk) return null;
  return (
    <>
      {latency(of.disk.latencyUs / 1e6)}{' '}
      <small class="line">
        {words.errors}: {integer(of.disk.ioErrors)}
        {smartOf(of) === 'ok' && ` · SMART: ${words.smart.ok}`}
      </small>
      {smartOf(of) === 'failed' && <State word={`SMART: ${words.smart.failed}`} kind="bad" />}
    </>
  );
}

export const diskColumns: readonly Column<Device>[] = [
  {
    title: p.cluster.disks.mountPoint,
    sort: (row) => diskOf(row)?.mountPoint ?? '',
    cell: (row) => <DiskName of={row} />,
  },
  {
    title: p.cluster.disks.latency,
    sort: (row) => row.disk?.latencyUs ?? 0,
    cell: (row) => <DiskHealth of={row} />,
  },
];

type JobRow = Job & { readonly id: string };

/** A large cluster has thousands of idle jobs, so only the other jobs are listed. */
export function Jobs({ cloud: { jobs } }: { readonly cloud: Health }) {
  const words = p.cluster.jobs;
  const rows = jobs
    .filter(({ state }) => state !== 'idle')
    .map((job) => ({ ...job, id: [job.name, job.node, job.subject].join('\n') }));
  return (
    <Section title={words.title}>
      <Table<JobRow>
        rows={rows}
        empty={['volume', words.none]}
        columns={[
          {
            title: w.name,
            sort: (row) => row.name,
            cell: ({ name }) => <StatusText of={name.charAt(0).toUpperCase() + name.slice(1)} />,
          },
          textColumn(words.subject, (row) => row.subject ?? ''),
          textColumn(p.cloud.machine, (row) => row.node),
          {
            title: w.status,
            kind: 'long',
            sort: (row) => row.state,
            cell: ({ state, pausedBecause }) => (
              <>
                <State
                  word={words.states[state === 'running' ? state : 'paused']}
                  kind={state === 'running' ? 'working' : 'off'}
                />{' '}
                {pausedBecause && (
                  <small>
                    <StatusText of={pausedBecause} />
                  </small>
                )}
              </>
            ),
          },
          { title: words.progress, cell: (row) => <Progress of={row} /> },
          {
            title: words.expectedEnd,
            kind: 'time',
            sort: (row) => row.expectedEndAt ?? '',
            cell: (row) => row.expectedEndAt && formatDateTime(row.expectedEndAt),
          },
        ]}
      />
    </Section>
  );
}

function Progress({ of: { done, total, unit } }: { readonly of: Job }) {
  if (done === undefined) return null;
  if (!total) return <>{unit === 'bytes' ? size(done) : integer(done)}</>;
  const text = `${integer(Math.floor((100 * done) / total))} %`;
  return (
    <div class="meter">
      <bdi class="muted">{text}</bdi>
      <progress max={total} value={done} aria-label={text} />
    </div>
  );
}
