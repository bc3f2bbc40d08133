/** One line of the tree: what it is, how it is, and what can be made of it. */
import { useSignal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { type Backup, createBackup, deleteBackup, restoreBackup } from '../../api/backups.ts';
import { servers } from '../../api/compute.ts';
import {
  beginVolume,
  createSnapshot,
  deleteSnapshot,
  deleteVolume,
  revertTo,
  type Snapshot,
  snapshots,
  type Volume,
  volumes,
} from '../../api/volumes.ts';
import { Button } from '../../components/button.tsx';
import { Name } from '../../components/name.tsx';
import { KnownState } from '../../components/state.tsx';
import { later } from '../../components/toasts.tsx';
import { w, when } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { useCollection } from '../../live/collection.ts';
import { deleteLater } from '../../live/pending-deletes.ts';
import { ExtendVolume } from './extend.tsx';
import type { Member } from './lineage.ts';

export function Row({ of }: { readonly of: Member }) {
  if (of.kind === 'volume') return <VolumeRow volume={of.resource} />;
  if (of.kind === 'snapshot') return <SnapshotRow snapshot={of.resource} />;
  return <BackupRow backup={of.resource} />;
}

interface ThingProps {
  readonly name: string;
  /** What kind of thing it is, where that is not a disk. */
  readonly kind?: string;
  readonly facts: ComponentChildren;
  readonly children: ComponentChildren;
}

const Item = ({ name, kind, facts, children }: ThingProps) => (
  <article class="thing" aria-label={name}>
    <span class="what">
      {kind !== undefined && <small>{kind}</small>} <Name of={name} />
    </span>
    <span class="how">{facts}</span>
    <span class="actions">{children}</span>
  </article>
);

const stamp = () => new Date().toISOString().slice(0, 19).replace('T', ' ');

function VolumeRow({ volume }: { readonly volume: Volume }) {
  const { id, status, size, attachments } = volume;
  const name = volume.name || id;
  const isGrowing = useSignal(false);
  const on = useCollection(servers)?.find((server) => server.id === attachments[0]?.server_id);
  const isFree = status === 'available';
  const isThere = isFree || status === 'in-use';
  return (
    <Item
      name={name}
      facts={
        <>
          {size} GiB <KnownState of={status} words={p.volumeStates} />{' '}
          {on !== undefined && (
            <a href={`/servers/${on.id}`}>
              <Name of={on.name} />
            </a>
          )}
        </>
      }
    >
      <Button do={() => createSnapshot(id, `${name} ${stamp()}`)} disabled={!isThere}>
        {p.volumes.snapshot}
      </Button>
      <Button do={() => createBackup(volume, `${name} ${stamp()}`)} disabled={!isThere}>
        {p.volumes.backUp}
      </Button>
      <Button
        do={() => beginVolume({ name: p.volumes.copyOf(name), source_volid: id })}
        disabled={!isThere}
      >
        {p.volumes.copy}
      </Button>
      <Button do={() => (isGrowing.value = true)} disabled={!isFree}>
        {p.volumes.grow}
      </Button>
      <Button
        label={p.access.delete(name)}
        disabled={!isFree && !status.startsWith('error')}
        do={() =>
          deleteLater({ id, name, isReused: true }, (isClosing) => deleteVolume(id, isClosing))
        }
      >
        ✕
      </Button>
      {isGrowing.value && <ExtendVolume volume={volume} close={() => (isGrowing.value = false)} />}
    </Item>
  );
}

function SnapshotRow({ snapshot }: { readonly snapshot: Snapshot }) {
  const { id, status, volume_id, created_at } = snapshot;
  const name = snapshot.name || id;
  const of = useCollection(volumes)?.find((volume) => volume.id === volume_id);
  // Older ones would have to take the newer with them.
  const isLatest = useCollection(snapshots)?.every(
    (other) => other.volume_id !== volume_id || other.created_at <= created_at,
  );
  const isReady = status === 'available';
  return (
    <Item
      name={name}
      kind={p.volumes.snapshotKind}
      facts={isReady ? when(`${created_at}Z`) : <KnownState of={status} words={p.volumeStates} />}
    >
      <Button
        disabled={!isReady}
        do={() => beginVolume({ name: p.volumes.copyOf(of?.name || name), snapshot_id: id })}
      >
        {p.volumes.copy}
      </Button>
      {isLatest === true && (
        <Button
          disabled={!isReady || of?.status !== 'available'}
          do={() => later(w.goingBack(of?.name || volume_id, name), () => revertTo(snapshot))}
        >
          {p.server.goBack}
        </Button>
      )}
      <Button
        label={p.volumes.deleteSnapshot(name)}
        disabled={!isReady && status !== 'error'}
        do={() => deleteLater(snapshot, (isClosing) => deleteSnapshot(id, isClosing))}
      >
        ✕
      </Button>
    </Item>
  );
}

function BackupRow({ backup }: { readonly backup: Backup }) {
  const { id, status, size, created_at, has_dependent_backups: isNeeded } = backup;
  const name = backup.name || id;
  const isReady = status === 'available';
  return (
    <Item
      name={name}
      kind={p.volumes.backupKind}
      facts={
        isReady ? (
          `${when(`${created_at}Z`)} · ${size} GiB`
        ) : (
          <KnownState of={status} words={p.volumeStates} />
        )
      }
    >
      <Button disabled={!isReady} do={() => restoreBackup(id, name)}>
        {p.volumes.restore}
      </Button>
      <Button
        label={isNeeded ? p.volumes.backupNeeded : p.volumes.deleteBackup(name)}
        disabled={isNeeded || (!isReady && status !== 'error')}
        do={() => deleteLater(backup, (isClosing) => deleteBackup(id, isClosing))}
      >
        ✕
      </Button>
    </Item>
  );
}
