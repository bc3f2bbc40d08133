/** The list of volumes, and the page of one. Both show snapshots and backups below. */

import { useEffect } from 'preact/hooks';
import { type Backup, backups, deleteBackup, restoreBackup } from '../../api/backups.ts';
import { isStorageOnly } from '../../api/session.ts';
import {
  beginVolume,
  deletedVolumes,
  deleteSnapshot,
  deleteVolume,
  findVolume,
  renameCopy,
  revertTo,
  type Snapshot,
  settleDeletedVolume,
  snapshots,
  type Volume,
  volumes,
} from '../../api/volumes.ts';
import { ActionButtons, deleteAction } from '../../components/actions.tsx';
import { Copyable } from '../../components/copy.tsx';
import { Deleted } from '../../components/deleted.tsx';
import { matchesFilter } from '../../components/fields.tsx';
import { namingAction } from '../../components/form.tsx';
import {
  Card,
  DetailList,
  isMissing,
  Page,
  PendingPage,
  Section,
} from '../../components/layout.tsx';
import { displayName, Name } from '../../components/name.tsx';
import { LoadProblem } from '../../components/problem.tsx';
import { KnownState } from '../../components/state.tsx';
import {
  bulkDelete,
  type Column,
  nameColumn,
  numberColumn,
  statusColumn,
  Table,
  textColumn,
  timeColumn,
} from '../../components/table.tsx';
import { runWithUndo } from '../../components/toasts.tsx';
import { formatDateTime, size, w } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { isDeleting } from '../../live/pending-deletes.ts';
import { useLoaded } from '../../live/use-loaded.ts';
import { replace } from '../../routes.ts';
import { ServerLink } from '../servers/server-state.tsx';
import { NewVolume, volumeActions } from './actions.tsx';
import { Mirror } from './mirror.tsx';

const Attachments = ({ volume }: { readonly volume: Volume }) => (
  <>
    {volume.attachments.map(({ server_id }) => (
      <ServerLink key={server_id} id={server_id} />
    ))}
  </>
);

export const Volumes = () => (
  <Page title={w.nav.volumes} create={{ label: w.forms.volume, form: <NewVolume /> }}>
    <Table<Volume>
      rows={useCollection(volumes)}
      source={volumes}
      hasFilter
      empty={['volume', isStorageOnly() ? p.volumes.none : p.volumes.empty]}
      bulk={bulkDelete(deleteVolume)}
      actions={volumeActions}
      columns={[
        nameColumn('volume', ({ id }) => `/volumes/${id}`),
        statusColumn(p.volumeStates),
        numberColumn(w.size, (row) => row.size * 1024 ** 3, size),
        textColumn(w.type, (row) => row.volume_type),
        !isStorageOnly() && {
          title: p.volumes.attachedTo,
          cell: (row) => <Attachments volume={row} />,
        },
        timeColumn(w.created, (row) => row.created_at),
      ]}
    />
    <Copies isShown={(copy) => matchesFilter(displayName(copy))} />
    <Deleted of={deletedVolumes} icon="volume" settle={settleDeletedVolume} />
  </Page>
);

export function VolumePage({ id }: { readonly id: string }) {
  const [volume, source] = useLoaded(id, () => findVolume(id));
  const snapshot = useCollection(snapshots)?.find((one) => one.id === volume?.snapshot_id);
  const parent = [w.nav.volumes, '/volumes'] as const;
  useEffect(() => {
    if (isDeleting(id)) replace('/volumes');
  }, [isDeleting(id)]);
  if (volume === undefined || isMissing(source))
    return <PendingPage parent={parent} source={source} />;
  return (
    <Page
      title={displayName(volume)}
      parents={[parent]}
      status={<KnownState of={volume.status} words={p.volumeStates} />}
      actions={<ActionButtons of={volumeActions(volume, 'page')} />}
    >
      <LoadProblem of={source} />
      <Card title={w.details}>
        <DetailList
          of={{
            ID: <Copyable text={id} />,
            [w.size]: size(volume.size * 1024 ** 3),
            [w.type]: volume.volume_type,
            [p.volumes.encrypted]: volume.encrypted ? w.yes : w.no,
            [p.volumes.bootable]: volume.bootable === 'true' ? w.yes : w.no,
            [p.volumes.attachedTo]: volume.attachments.length > 0 && (
              <Attachments volume={volume} />
            ),
            [p.volumes.source]: volume.source_volid ? (
              <VolumeLink id={volume.source_volid} />
            ) : (
              snapshot?.name || volume.snapshot_id
            ),
            [w.created]: formatDateTime(volume.created_at),
          }}
        />
      </Card>
      {volume.replication_status !== null && <Mirror volume={volume} volumeSource={source} />}
      <Copies isShown={(copy) => copy.volume_id === id} />
    </Page>
  );
}

function VolumeLink({ id }: { readonly id: string }) {
  const volume = useCollection(volumes)?.find((one) => one.id === id);
  return volume ? (
    <a href={`/volumes/${id}`}>
      <Name of={displayName(volume)} />
    </a>
  ) : (
    <Name of={id} />
  );
}

function Copies({ isShown }: { readonly isShown: (copy: Snapshot | Backup) => boolean }) {
  const byId = new Map(useCollection(volumes)?.map((volume) => [volume.id, volume]));
  const allSnapshots = useCollection(snapshots) ?? [];
  // Snapshots are deleted and restored with their volume.
  const snapshotRows = allSnapshots.filter(
    (row) => isShown(row) && byId.has(row.volume_id) && !isDeleting(row.volume_id),
  );
  const backupRows = useCollection(backups)?.filter(isShown) ?? [];
  const columns: readonly Column<Snapshot | Backup>[] = [
    statusColumn(p.volumeStates),
    { title: p.volumes.source, cell: (row) => <VolumeLink id={row.volume_id} /> },
    timeColumn(w.created, (row) => row.created_at),
  ];
  const cloneName = (row: Snapshot | Backup) =>
    p.volumes.copyOf(displayName(byId.get(row.volume_id) ?? row));
  const rename = (kind: 'snapshot' | 'backup', row: Snapshot | Backup) =>
    ({
      ...namingAction(p.buckets.modes.rename, 'edit', displayName(row), (name) =>
        renameCopy(kind, row.id, name),
      ),
      inline: 'icon',
    }) as const;
  // Only a detached volume can be reverted, and only to its latest snapshot.
  const canRevert = ({ volume_id, created_at }: Snapshot) =>
    byId.get(volume_id)?.status === 'available' &&
    allSnapshots.every((other) => other.volume_id !== volume_id || other.created_at <= created_at);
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
                inline: 'text',
                disabled: row.status !== 'available',
              },
              {
                label: p.server.goBack,
                icon: 'history',
                inline: 'icon',
                disabled: !canRevert(row),
                run: () =>
                  runWithUndo(
                    w.goingBack(byId.get(row.volume_id)?.name || row.volume_id, displayName(row)),
                    () => revertTo(row),
                  ),
              },
              rename('snapshot', row),
              deleteAction(row, deleteSnapshot),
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
                inline: 'text',
                disabled: row.status !== 'available',
              },
              rename('backup', row),
              {
                ...deleteAction(row, deleteBackup),
                ...(row.has_dependent_backups && { disabled: true, label: p.volumes.backupNeeded }),
              },
            ]}
          />
        </Section>
      )}
    </>
  );
}
