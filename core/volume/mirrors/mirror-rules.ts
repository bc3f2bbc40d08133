/** The mirror rules that other code needs. The rest of this folder loads only after a join. */
import { unlessMissing } from '#core/operations';
import { findRow } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { Db, Tx } from '../database.ts';
import { volumeFailure } from '../failures.ts';
import { parseMap } from '../fields.ts';
import { isTrue, regionSpec } from '../specs.ts';
import type { TypeRow, VolumeRow } from '../tables.ts';
import type { MirrorDifference, PeerRegion } from './mirror-link.ts';

export const pinPrefix = 'mirror-';

export const isMirrorPin = (snapshotId: string): boolean => snapshotId.startsWith(pinPrefix);

export function isReplicated(type: Pick<TypeRow, 'specs_json'> | undefined): boolean {
  if (type?.specs_json.includes('replication_enabled') !== true) return false;
  const specs = parseMap(type.specs_json);
  return isTrue(specs.replication_enabled ?? specs['capabilities:replication_enabled']);
}

async function peersOf({ regions }: VolumeCore): Promise<readonly PeerRegion[]> {
  return regions?.isJoined() ? (await regions.view()).peers : [];
}

/** The regions that volumes can be mirrored to. */
export async function replicationTargets(core: VolumeCore): Promise<string[]> {
  return (await peersOf(core)).map(({ name }) => name);
}

export const regionOf = (specsJson: string | undefined): string | undefined =>
  parseMap(specsJson ?? '{}')[regionSpec];

/** Undefined if there is no other region, or the region that the type means is not joined. */
export async function findTarget(
  core: VolumeCore,
  type: Pick<TypeRow, 'id' | 'specs_json'>,
  peers?: readonly PeerRegion[],
): Promise<PeerRegion | undefined> {
  const region = regionOf(type.specs_json);
  const peer = (peers ?? (await peersOf(core))).find(({ name }) => name === (region ?? name));
  if (region === undefined || peer === undefined) return peer;
  const meant = await findRow(core.db, 'volume_type_peer', { type_id: type.id, region });
  return (meant?.region_id ?? peer.id) === peer.id ? peer : undefined;
}

export async function setTarget(db: Db | Tx, type_id: string, peer: PeerRegion): Promise<void> {
  const meant = { region: peer.name, region_id: peer.id };
  await db
    .insertInto('volume_type_peer')
    .values({ type_id, ...meant })
    .onConflict((conflict) => conflict.column('type_id').doUpdateSet(meant))
    .execute();
}

export async function refuseWithoutTarget(core: VolumeCore, type: TypeRow): Promise<void> {
  if (!isReplicated(type) || (await findTarget(core, type)) !== undefined) return;
  throw volumeFailure('refused', {
    why: `No valid backend was found: volume type ${type.name} is replicated, but its target region is not joined. Join one with "pileus region invite", run "pileus region protect" if it replaces a removed one, or correct ${regionSpec}.`,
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

/** The mirror's snapshots in the engine, including a snapshot that is being taken. */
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
