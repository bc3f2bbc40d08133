/** The tables of disks and of background jobs. */
import type { Device, Health, Job } from '../../api/cloud.ts';
import { Section } from '../../components/layout.tsx';
import { KnownState, State } from '../../components/state.tsx';
import { nameColumn, numberColumn, Table, textColumn } from '../../components/table.tsx';
import { integer, latency, size, w, when } from '../../i18n/index.ts';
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

export function Disks({ cloud: { devices } }: { readonly cloud: Health }) {
  const words = p.cluster.disks;
  return (
    <Section title={words.title}>
      <Table<Device>
        rows={devices}
        columns={[
          nameColumn('volume'),
          textColumn(p.cloud.machine, (row) => row.node),
          textColumn(words.mountPoint, (row) => diskOf(row)?.mountPoint ?? ''),
          textColumn(words.blockDevice, (row) => diskOf(row)?.blockDevice ?? ''),
          textColumn(words.serial, serialsOf),
          numberColumn(words.latency, ({ disk }) => disk && disk.latencyUs / 1e6, latency),
          numberColumn(words.errors, ({ disk }) => disk?.ioErrors),
          {
            title: 'SMART',
            sort: smartOf,
            cell: (row) => smartOf(row) && <KnownState of={smartOf(row)} words={words.smart} />,
          },
        ]}
      />
    </Section>
  );
}

type JobRow = Job & { readonly id: string };

/** Idle jobs come last. */
export function Jobs({ cloud: { jobs = [] } }: { readonly cloud: Health }) {
  if (jobs.length === 0) return null;
  const words = p.cluster.jobs;
  const rows = jobs
    .map((job) => ({ ...job, id: [job.name, job.node, job.subject].join('\n') }))
    .sort((one, other) => Number(one.state === 'idle') - Number(other.state === 'idle'));
  return (
    <Section title={words.title}>
      <Table<JobRow>
        rows={rows}
        columns={[
          { title: w.name, sort: (row) => row.name, cell: (row) => <StatusText of={row.name} /> },
          textColumn(words.subject, (row) => row.subject ?? ''),
          textColumn(p.cloud.machine, (row) => row.node),
          {
            title: w.status,
            kind: 'long',
            sort: (row) => row.state,
            cell: ({ state, pausedBecause }) => (
              <>
                <State word={words.states[state]} kind={state === 'running' ? 'working' : 'off'} />{' '}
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
            cell: (row) => row.expectedEndAt && when(row.expectedEndAt),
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
