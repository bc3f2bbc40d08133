/** The mirror rules that other code needs. The rest of this folder loads only after a join. */
import { unlessMissing } from '#cloud/operations';
import { findRow } from '#cloud/state';
import type { Db, Tx, VolumeCore } from '../core.ts';
import { volumeFailure } from '../failures.ts';
import { parseMap } from '../fields.ts';
import { isTrue, regionSpec } from '../specs.ts';
import type { TypeRow, VolumeRow } from '../tables.ts';
import type { MirrorDifference } from './mirror-link.ts';

export const pinPrefix = 'mirror-';

export const isMirrorPin = (snapshotId: string): boolean => snapshotId.startsWith(pinPrefix);

export function isReplicated(type: Pick<TypeRow, 'specs_json'> | undefined): boolean {
  if (type?.specs_json.includes('replication_enabled') !== true) return false;
  const specs = parseMap(type.specs_json);
  return isTrue(specs.replication_enabled ?? specs['capabilities:replication_enabled']);
}

/** The regions that volumes can be mirrored to. */
export async function replicationTargets({ regions }: VolumeCore): Promise<string[]> {
  return regions?.isJoined() ? (await regions.view()).peers.map(({ name }) => name) : [];
}

/** Undefined if there is no other region, or the type names one that is not joined. */
export function targetOf(
  type: Pick<TypeRow, 'specs_json'>,
  targets: readonly string[],
): string | undefined {
  const region = parseMap(type.specs_json)[regionSpec];
  return targets.find((name) => region === undefined || name === region);
}

export async function refuseWithoutTarget(core: VolumeCore, type: TypeRow): Promise<void> {
  if (!isReplicated(type) || targetOf(type, await replicationTargets(core)) !== undefined) return;
  throw volumeFailure('refused', {
    why: `No valid backend was found: volume type ${type.name} is replicated, but its target region is not joined. Join one with "pileus region invite", or correct ${regionSpec}.`,
  });
}

export function refuseMirror(volume: Pick<VolumeRow, 'id' | 'mirror_of'> | undefined): void {
  if (volume?.mirror_of == null) return;
  throw volumeFailure('invalid-volume', {
    why: `Volume ${volume.id} is a mirror of the volume in region ${volume.mirror_of}. Use it there, or fail over first.`,
  });
}

export async function refuseMirrorById(db: Db | Tx, id: string): Promise<void> {
  refuseMirror(await findRow(db, 'volume', { id }, ['id', 'mirror_of']));
}

export async function findMirrorDifference(
  core: VolumeCore,
  id: string,
): Promise<MirrorDifference | undefined> {
  return core.regions?.isJoined() ? (await core.mirrors()).findDifference(id) : undefined;
}

/** The mirror's snapshots in the engine, including one that is being taken. */
export async function mirrorPinsOf(core: VolumeCore, id: string): Promise<string[]> {
  const mirror = core.regions?.isJoined()
    ? await findRow(core.db, 'volume_mirror', { id })
    : undefined;
  if (mirror === undefined) return [];
  return [
    ...new Set([
      ...(await storedPins(core, id)),
      ...(mirror.next_pin === null ? [] : [mirror.next_pin]),
    ]),
  ];
}

export async function storedPins({ engine }: VolumeCore, id: string): Promise<string[]> {
  const snapshots = (await unlessMissing(engine.listSnapshots(id))) ?? [];
  return snapshots.map((snapshot) => snapshot.id).filter(isMirrorPin);
}
