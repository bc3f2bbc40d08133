/** Replication lag, for regions, buckets and volumes alike. */
import type { Backlog, Copy } from '../../api/cluster/regions.ts';
import { State } from '../../components/state.tsx';
import {
  type Column,
  nameColumn,
  numberColumn,
  Table,
  textColumn,
} from '../../components/table.tsx';
import { duration, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/overview.ts';

/** The lag is rounded up. Zero bytes are hidden, since a mirror counts only its running update. */
export const backlogColumns = <T extends Backlog>(
  hasObjects = true,
): readonly (Column<T> | false)[] => [
  {
    ...numberColumn<T>(p.replication.lag, (row) => row.lag_seconds),
    cell: ({ lag_seconds: seconds, lag_unknown }) =>
      lag_unknown
        ? p.replication.lagUnknown
        : typeof seconds === 'number' && duration(seconds, Math.ceil),
  },
  hasObjects && numberColumn(p.replication.pendingObjects, (row) => row.pending_objects),
  numberColumn(p.replication.pendingData, (row) => row.pending_bytes || null, size),
];

const kinds = { local: 'off', connected: 'good', unreachable: 'bad', failing: 'bad' } as const;

export function LinkState({ state, failing, error }: Omit<Copy, 'region'>) {
  const shown = state === 'connected' && failing ? 'failing' : state;
  return (
    <>
      <State word={p.replication.states[shown]} kind={kinds[shown]} />{' '}
      <small>{error ?? (shown === 'failing' && p.replication.askOperator)}</small>
    </>
  );
}

interface CopiesProps {
  readonly copies: readonly Copy[];
  /** A bucket's home region. */
  readonly home?: string | null;
}

export const Copies = ({ copies, home }: CopiesProps) => (
  <Table<Copy & { readonly id: string }>
    rows={copies.map((copy) => ({ ...copy, id: copy.region }))}
    columns={[
      { ...nameColumn('public'), title: w.region },
      home !== undefined &&
        textColumn(
          p.replication.role,
          (row) =>
            p.replication.roles[row.leaving ? 'leaving' : row.region === home ? 'home' : 'copy'],
        ),
      { title: w.status, kind: 'long', cell: (row) => <LinkState {...row} /> },
      ...backlogColumns(home !== undefined),
    ]}
  />
);
