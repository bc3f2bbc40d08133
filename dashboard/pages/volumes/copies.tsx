/** The snapshots and backups of all volumes, and their actions. */
import { type Backup, backups, deleteBackup, restoreBackup } from '../../api/volumes/backups.ts';
import {
  beginVolume,
  deleteSnapshot,
  renameCopy,
  revertTo,
  type Snapshot,
  snapshots,
  type Volume,
  volumes,
} from '../../api/volumes/volumes.ts';
import { type Action, deleteAction } from '../../components/actions.tsx';
import { matchesFilter } from '../../components/fields.tsx';
import { confirmAction, namingAction } from '../../components/form.tsx';
import { Section } from '../../components/layout.tsx';
import { displayName, Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import {
  type Column,
  nameColumn,
  statusColumn,
  Table,
  timeColumn,
} from '../../components/table.tsx';
import { inlineName, moment, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { isDeleting } from '../../live/pending-deletes.ts';

export function VolumeLink({ id }: { readonly id: string }) {
  const volume = useCollection(volumes)?.find((one) => one.id === id);
  return volume ? (
    <a href={`/volumes/${id}`}>
      <Name of={displayName(volume)} />
    </a>
  ) : (
    <Name of={id} />
  );
}

const rename = (kind: 'snapshot' | 'backup', row: Snapshot | Backup): Action => ({
  ...namingAction(p.buckets.modes.rename, 'edit', displayName(row), (name) =>
    renameCopy(kind, row.id, name),
  ),
});

/** The server refuses to revert a volume that is in use. */
export const mayRevert = (volume: Volume | undefined): boolean =>
  ['available', 'in-use'].includes(volume?.status ?? '');

export function snapshotActions(row: Snapshot, volume: Volume | undefined): readonly Action[] {
  const { reverting, revertWhy } = p.volumes.points;
  const name = inlineName(volume?.name || row.volume_id);
  const text = `${reverting(name, moment(row.created_at))} ${revertWhy}`;
  return [
    {
      label: p.server.goBack,
      icon: 'history',
      isInline: true,
      disabled: !mayRevert(volume) || row.status !== 'available',
      run: () =>
        confirmAction(p.server.goBack, text, () =>
          revertTo(row.volume_id, { snapshot_id: row.id }),
        ),
    },
    rename('snapshot', row),
    deleteAction(row, deleteSnapshot),
  ];
}

export const backupActions = (row: Backup): readonly Action[] => [
  rename('backup', row),
  {
    ...deleteAction(row, deleteBackup),
    ...(row.has_dependent_backups && { disabled: true, label: p.volumes.backupNeeded }),
  },
];

export function Copies() {
  const byId = new Map(useCollection(volumes)?.map((volume) => [volume.id, volume]));
  const isShown = (copy: Snapshot | Backup) => matchesFilter(displayName(copy));
  // Snapshots are deleted and restored with their volume.
  const snapshotRows = (useCollection(snapshots) ?? []).filter(
    (row) => isShown(row) && byId.has(row.volume_id) && !isDeleting(row.volume_id),
  );
  const backupRows = useCollection(backups)?.filter(isShown) ?? [];
  const columns: readonly Column<Snapshot | Backup>[] = [
    statusColumn(p.volumeStates),
    { title: p.volumes.source, cell: (row) => <VolumeLink id={row.volume_id} /> },
    timeColumn(w.created, (row) => row.created_at),
  ];
  const cloneName = (row: Snapshot) =>
    p.volumes.copyOf(displayName(byId.get(row.volume_id) ?? row));
  return (
    <>
      <LoadProblem of={snapshots} />
      <LoadProblem of={backups} />
      {snapshotRows.length > 0 && (
        <Section title={p.server.snapshots}>
          <Table<Snapshot>
            rows={snapshotRows}
            columns={[nameColumn('snapshot'), ...columns]}
            actions={(row) => [
              {
                label: p.volumes.copy,
                icon: 'copy',
                run: () => beginVolume({ name: cloneName(row), snapshot_id: row.id }),
                isInline: true,
                disabled: row.status !== 'available',
              },
              ...snapshotActions(row, byId.get(row.volume_id)),
            ]}
          />
        </Section>
      )}
      {backupRows.length > 0 && (
        <Section title={p.usage.kinds.backup}>
          <Table<Backup>
            rows={backupRows}
            columns={[nameColumn('backup'), ...columns]}
            actions={(row) => [
              {
                label: w.putBack,
                icon: 'history',
                run: () => restoreBackup(row.id, displayName(row)),
                isInline: true,
                disabled: row.status !== 'available',
              },
              ...backupActions(row),
            ]}
          />
        </Section>
      )}
    </>
  );
}
