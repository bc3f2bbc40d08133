/** The list of volumes, with their snapshots and backups below. */

import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { useRef } from 'preact/hooks';
import { isStorageOnly } from '../../api/session.ts';
import {
  statisticsMax,
  statisticsOf,
  type VolumeStatistics,
} from '../../api/volumes/statistics.ts';
import {
  deletedVolumes,
  deleteVolume,
  settleDeletedVolume,
  type Volume,
  volumes,
} from '../../api/volumes/volumes.ts';
import { Deleted } from '../../components/deleted.tsx';
import { Page } from '../../components/layout.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import {
  bulkDelete,
  type Column,
  nameColumn,
  numberColumn,
  statusColumn,
  Table,
  textColumn,
} from '../../components/table.tsx';
import { integer, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { usePolling } from '../../live/use-polled.ts';
import { NewVolume, volumeActions } from './actions.tsx';
import { Copies } from './copies.tsx';
import { lossOf } from './delete.tsx';
import {
  Attachments,
  currentIops,
  IoSummary,
  lagText,
  sizeOf,
  sizeOrUnknown,
  UsedBar,
} from './figures.tsx';
import { typeName } from './type-name.ts';

const reloadMs = { afterChange: 1_000, poll: 10_000 };

export function Volumes() {
  const rows = useCollection(volumes);
  // One request has the figures of all rows on the screen.
  const shown = useSignal<readonly string[]>([]);
  const ids = shown.value;
  const load = async () => (ids.length === 0 ? null : await statisticsOf(ids, 'minutes'));
  const [found, source] = useLoaded(ids.join(), load, reloadMs.afterChange);
  usePolling(source, reloadMs.poll);
  // The figures stay while the figures of other rows load.
  const last = useRef(found);
  last.current = found ?? last.current;
  const figures = new Map(last.current?.statistics.map((one) => [one.volume_id, one]));
  return (
    <Page title={w.nav.volumes} create={{ label: w.forms.volume, form: <NewVolume /> }}>
      {!volumes.problem.value && <LoadProblem of={source} />}
      {found?.complete === false && <p class="notice">{p.volumes.incomplete}</p>}
      <Table<Volume>
        rows={rows}
        source={volumes}
        hasFilter
        isDense
        empty={['volume', isStorageOnly() ? p.volumes.none : p.volumes.empty]}
        bulk={bulkDelete(deleteVolume, lossOf)}
        actions={volumeActions}
        onShown={(next) => (shown.value = next)}
        columns={columnsOf(rows ?? [], figures)}
      />
      <Copies />
      <Deleted of={deletedVolumes} icon="volume" settle={settleDeletedVolume} />
    </Page>
  );
}

function columnsOf(
  rows: readonly Volume[],
  figures: ReadonlyMap<string, VolumeStatistics>,
): readonly (Column<Volume> | false)[] {
  const column = (
    title: string,
    order: (of: VolumeStatistics) => string | number,
    cell: (of: VolumeStatistics) => ComponentChildren,
  ): Column<Volume> => {
    const using =
      <T,>(use: (of: VolumeStatistics) => T) =>
      ({ id }: Volume) => {
        const of = figures.get(id);
        return of && use(of);
      };
    // The figures of the other pages are not loaded.
    const isSortable = rows.length <= statisticsMax;
    const sort = (row: Volume) => using(order)(row) ?? -1;
    return { title, cell: using(cell), ...(isSortable && { sort }) };
  };
  const used = column(
    p.volumes.used,
    (of) => of.used_bytes ?? -1,
    (of) => (
      <>
        {sizeOrUnknown(of.used_bytes)}
        <UsedBar of={of} />
      </>
    ),
  );
  const stored = column(
    p.volumes.stored,
    (of) => of.stored_bytes ?? -1,
    (of) => sizeOrUnknown(of.stored_bytes),
  );
  const snapshotSpace = column(
    p.volumes.snapshotSpace,
    (of) => of.snapshot_bytes ?? -1,
    (of) => sizeOrUnknown(of.snapshot_bytes),
  );
  const clients = column(
    p.volumes.clients,
    (of) => of.clients.length,
    (of) => integer(of.clients.length),
  );
  return [
    nameColumn('volume', ({ id }) => `/volumes/${id}`),
    statusColumn(p.volumeStates),
    numberColumn(w.size, (row) => sizeOf(row, figures.get(row.id)), size),
    { ...used, kind: 'number' },
    { ...stored, kind: 'number' },
    { ...snapshotSpace, kind: 'number' },
    rows.some((row) => row.replication_status !== null) &&
      column(
        p.volumes.mirrorLag,
        ({ mirror }) => (mirror ? (mirror.lag_seconds ?? Number.MAX_SAFE_INTEGER) : -1),
        ({ mirror }) => mirror && lagText(mirror.lag_seconds),
      ),
    rows.some((row) => row.volume_type !== rows[0]?.volume_type) && {
      ...textColumn<Volume>(w.type, (row) => typeName(row.volume_type)),
      kind: undefined,
    },
    {
      ...clients,
      cell: (row) => (
        <>
          {clients.cell(row)}
          {row.attachments.length > 0 && <Attachments volume={row} />}
        </>
      ),
    },
    column(
      'I/O',
      (of) => currentIops(of.io),
      ({ io }) => io && <IoSummary io={io} />,
    ),
  ];
}
