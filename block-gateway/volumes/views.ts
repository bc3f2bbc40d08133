/** The public representation of head rows and pins. */
import { durabilityOf, type VolumeHead } from '../engine/head/head.ts';
import type { Pin } from '../engine/points/pin-rows.ts';
import { volumeIdOf } from './contents/content-row.ts';
import type { DeletedParent, VolumeInfo } from './service.ts';
import type { SnapshotInfo } from './snapshot-types.ts';

export function infoOf(head: VolumeHead): VolumeInfo {
  const { name, project, sizeBytes, createdUs, state, epoch, gateway } = head;
  const { sealed = false, qos = {}, retentionS = 0, encryption, parent, hold } = head;
  return {
    id: volumeIdOf(head),
    ...(head.contentOf === undefined ? {} : { content: head.id }),
    name,
    project,
    sizeBytes,
    createdUs,
    state,
    durability: durabilityOf(head),
    epoch,
    gateway,
    sealed,
    ...(head.mirror === true && { mirror: true }),
    qos,
    retentionS,
    ...(encryption === undefined
      ? {}
      : { encryption: { keyId: encryption.keyId, cipher: encryption.cipher } }),
    ...(hold === undefined ? {} : { shares: true }),
    ...(parent === undefined ? {} : { parent: { volume: parent.volume, snapshot: parent.pin } }),
  };
}

export function snapshotOf(volume: string, pin: Pin): SnapshotInfo {
  const { id, name, sizeBytes, createdUs, expiresUs } = pin;
  return { id, volume, name, sizeBytes, createdUs, ...(expiresUs !== undefined && { expiresUs }) };
}

/**
 * A parent that an earlier release deleted has the size of its last close, until it is purged
 * again.
 */
export function deletedParentOf({ id, project, keptBytes, space }: VolumeHead): DeletedParent {
  return { id, project, keptBytes: keptBytes ?? space?.storedBytes ?? 0 };
}
