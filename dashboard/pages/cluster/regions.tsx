/** The joined regions, and the resources that are furthest behind. */
import type { JoinedRegion } from '../../api/cluster/regions.ts';
import { Section } from '../../components/layout.tsx';
import { ResourceName } from '../../components/name.tsx';
import { nameColumn, numberColumn, Table, textColumn } from '../../components/table.tsx';
import { latency, w } from '../../i18n/index.ts';
import { p } from '../../i18n/overview.ts';
import { useProjectNames } from '../admin/project-names.ts';
import { backlogColumns, LinkState } from './copies.tsx';

interface RegionsProps {
  readonly regions: readonly JoinedRegion[];
}

const resourcesMax = 10;

export function JoinedRegions({ regions }: RegionsProps) {
  if (regions.length < 2) return null;
  const rows = regions.map(({ replication, ...region }) => ({
    ...region,
    ...replication,
    id: region.name,
    error:
      replication?.error ??
      replication?.lag_unknown_reason ??
      replication?.resources.find(({ error }) => error)?.error ??
      null,
  }));
  return (
    <Section title={p.replication.joinedRegions} hint={p.replication.lagHint}>
      <Table<(typeof rows)[number]>
        rows={rows}
        columns={[
          nameColumn('public'),
          {
            title: w.status,
            kind: 'long',
            cell: (row) => <LinkState {...row} failing={row.error !== null} />,
          },
          textColumn(p.replication.role, (row) =>
            row.identity_home ? p.replication.identityHome : '',
          ),
          ...backlogColumns(),
          numberColumn(
            p.replication.roundTrip,
            (row) => row.round_trip_ms,
            (ms) => latency(ms / 1_000),
          ),
        ]}
      />
    </Section>
  );
}

export function FurthestBehind({ regions }: RegionsProps) {
  const projectName = useProjectNames();
  const rows = regions.flatMap(({ name: region, replication }) =>
    (replication?.resources ?? [])
      .filter(({ kind, name }) => ['bucket', 'volume'].includes(kind) && name !== '*')
      .slice(0, resourcesMax)
      .map((one) => ({
        ...one,
        region,
        id: `${region} ${one.name}`,
        name: one.name.replace(/^AUTH_([^/]+)/, (_, id: string) => projectName(id)),
      })),
  );
  if (rows.length === 0) return null;
  return (
    <Section title={p.replication.furthestBehind}>
      <Table<(typeof rows)[number]>
        rows={rows}
        columns={[
          {
            title: w.name,
            cell: ({ kind, name }) => (
              <ResourceName icon={kind === 'bucket' ? 'bucket' : 'volume'} of={name} />
            ),
          },
          textColumn(w.region, (row) => row.region),
          ...backlogColumns(),
          rows.some(({ error }) => error) && textColumn(p.cluster.reason, (row) => row.error ?? ''),
        ]}
      />
    </Section>
  );
}
