/** Mirrors whose other region was removed: listing them, and giving them a new region. */

import { commandName } from '#common/system/environment';
import { updateRows } from '#core/state';
import type { VolumeCore } from '../core.ts';
import { parseMap } from '../fields.ts';
import { regionSpec } from '../specs.ts';
import { failoverCommand } from './check-primary.ts';
import { force } from './failover.ts';
import type { PeerRegion, RegionView, Replacement, SingleVolume } from './mirror-link.ts';
import { type ListedMirror, listMirrors, setsOf } from './mirror-list.ts';
import { findPeer, idsOf, isPassive, isSending, noTransfer } from './mirror-roles.ts';
import { findTarget, regionOf, setTarget } from './mirror-rules.ts';
import type { MirrorStore } from './mirror-store.ts';

/** Undefined unless the volume has fewer copies than it asked for. */
export function findShortfall(mirror: ListedMirror, view: RegionView): SingleVolume | undefined {
  const { row, isWanted, typeName } = mirror;
  if (!isWanted || row.role === 'ended') return undefined;
  const about = { name: row.id, policy: typeName ?? '', missing: row.peer ? [row.peer] : [] };
  if (findPeer(view, row) !== undefined)
    return row.replaces === null ? undefined : { ...about, isRestoring: true };
  return { ...about, isRestoring: false, error: whySingle(mirror, view) };
}

export function whySingle({ row, specsJson }: ListedMirror, { self }: RegionView): string {
  const { id, peer } = row;
  const protect = `${commandName} region protect`;
  if (peer === '') {
    const region = regionOf(specsJson) ?? 'another region';
    return `Volume ${id} has no mirror. Join ${region}, run ${protect} if it replaces a removed one, or correct ${regionSpec} of its type`;
  }
  if (row.role === 'primary')
    return `Volume ${id} has no mirror, since region ${peer} was removed. Join a replacement, and run: ${protect}`;
  return `Volume ${id} has no primary, since region ${peer} was removed. Join a replacement and run ${protect}, or use it now: ${failoverCommand(peer, self)}`;
}

/**
 * The region that the type allows without an operator's decision. A type that names the removed
 * region does not mean another region of that name.
 */
export async function findNewPeer(
  core: VolumeCore,
  { row, specsJson = '{}', typeId }: ListedMirror,
  { self, peers }: RegionView,
): Promise<PeerRegion | undefined> {
  const named = regionOf(specsJson);
  // A type of the same name may have existed here, with the specs of the other region's type.
  if (named === undefined || (named === self && row.peer !== '')) return peers[0];
  if (named === row.peer || typeId === null) return undefined;
  return await findTarget(core, { id: typeId, specs_json: specsJson }, peers);
}

/** Starts a first copy to `peer`. A volume that was never failed over becomes the primary. */
export async function retarget(
  store: MirrorStore,
  set: readonly ListedMirror[],
  peer: PeerRegion,
): Promise<void> {
  const ids = idsOf(set.map(({ row }) => row));
  await store.locked(ids, async (rows) => {
    const view = await store.link.view();
    const lost = rows.filter((row) => findPeer(view, row) === undefined);
    await force(
      store,
      lost.filter((row) => isPassive(row) || isSending(row)),
    );
    const primaries = (await store.find(idsOf(lost))).filter(({ role }) => role === 'primary');
    for (const { id } of primaries) store.faults.drop(id);
    await store.update(
      primaries.map((row) => ({ ...row, replaces: row.peer })),
      { ...noTransfer, ...unverified, peer: peer.name, peer_id: peer.id, is_origin: 1, pin: null },
    );
  });
}

const unverified = { verified_at_us: 0, scan_at_us: 0, scan_offset: 0 } as const;

export async function restoreMirrors(
  store: MirrorStore,
  replacements: readonly Replacement[],
): Promise<void> {
  const { core } = store;
  const view = await store.link.view(true);
  const replacementOf = (lost: string | undefined) =>
    replacements.find((replacement) => replacement.lost === lost)?.by;
  await core.change(async (transaction) => {
    for (const type of await transaction.selectFrom('volume_type').selectAll().execute()) {
      const by = replacementOf(regionOf(type.specs_json));
      if (by === undefined || by === view.self) continue;
      const specs_json = JSON.stringify({ ...parseMap(type.specs_json), [regionSpec]: by });
      await updateRows(transaction, 'volume_type', { id: type.id }, { specs_json });
      const peer = view.peers.find(({ name }) => name === by);
      if (peer !== undefined) await setTarget(transaction, type.id, peer);
    }
  });
  const single = (await listMirrors(core)).filter(
    (mirror) => findShortfall(mirror, view)?.isRestoring === false,
  );
  for (const set of setsOf(single).values()) {
    const [first] = set;
    if (first === undefined) continue;
    const by = replacementOf(first.row.peer);
    const peer =
      view.peers.find(({ name }) => name === by) ?? (await findNewPeer(core, first, view));
    if (peer !== undefined) await retarget(store, set, peer);
  }
}
