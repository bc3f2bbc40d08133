/** The tables of disks and of background jobs. */
import type { Device, Health, Job } from '../../api/cloud.ts';
import { Section } from '../../components/layout.tsx';
import { KnownState, State } from '../../components/state.tsx';
import {
  type Column,
  nameColumn,
  numberColumn,
  Table,
  textColumn,
} from '../../components/table.tsx';
import { formatDateTime, integer, latency, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { StatusText } from './status-text.tsx';

const diskOf = ({ disk, lastDisk }: Device) => disk ?? lastDisk;
const serialsOf = (device: Device) =>
  (diskOf(device)?.drives ?? []).flatMap(({ serial }) => serial ?? []).join(', ');

const unbrokenColumn = (title: string, text: (row: Device) => string): Column<Device> => ({
  title,
  sort: text,
  cell: (row) => <bdi>{text(row)}</bdi>,
});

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
        rows={devices.map((device) => ({ ...device, name: `${device.id} (${device.node})` }))}
        columns={[
          nameColumn('volume'),
          textColumn(words.mountPoint, (row) => diskOf(row)?.mountPoint ?? ''),
          unbrokenColumn(words.blockDevice, (row) => diskOf(row)?.blockDevice ?? ''),
          unbrokenColumn(words.serial, serialsOf),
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

/** A large cluster has thousands of idle jobs, so only the others are listed. */
export function Jobs({ cloud: { jobs = [] } }: { readonly cloud: Health }) {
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
