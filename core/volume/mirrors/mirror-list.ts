/** Lists the mirrored volumes, and the groups that are replicated together. */
import { findRow } from '#core/state';
import type { VolumeCore } from '../core.ts';
import type { Db, Tx } from '../database.ts';
import type { MirrorRow } from '../tables.ts';
import type { PeerRegion, RegionView } from './mirror-link.ts';
import { newMirror } from './mirror-roles.ts';
import { findTarget, isReplicated, regionOf, setTarget } from './mirror-rules.ts';
import type { MirrorStore } from './mirror-store.ts';

export interface ListedMirror {
  readonly row: MirrorRow;
  /** The volume's group, if the group is replicated. */
  readonly groupId: string | undefined;
  /** False after a deletion, a retype to an unreplicated type, or disabling the group. */
  readonly isWanted: boolean;
  /** Everything that was written before this time is in both regions. */
  readonly syncedUntilUs: number;
  /** Undefined if the volume is deleted. */
  readonly specsJson: string | undefined;
  readonly typeId: string | null;
  readonly typeName: string | null;
  readonly name: string | null;
}

export const keyOf = ({ row, groupId, isWanted }: ListedMirror): string =>
  [isWanted ? (groupId ?? row.id) : `ending ${row.id}`, row.role, row.peer, row.peer_id].join(' ');

/** The mirrors that are worked on together. */
export const setsOf = (mirrors: readonly ListedMirror[]): Map<string, ListedMirror[]> =>
  Map.groupBy(mirrors, keyOf);

/** First adds the mirrors of new volumes, and corrects the rows of a restored database. */
export async function listCurrentMirrors(
  store: MirrorStore,
  view: RegionView,
): Promise<ListedMirror[]> {
  await addMirrors(store, view);
  const mirrors = await listMirrors(store.core);
  const isStale = await store.reconcileAll(mirrors.map(({ row }) => row.id));
  return isStale ? listMirrors(store.core) : mirrors;
}

/** The oldest volume first. */
export async function listMirrors({ db }: VolumeCore): Promise<ListedMirror[]> {
  const joined = await db
    .selectFrom('volume_mirror')
    .leftJoin('volume', 'volume.id', 'volume_mirror.id')
    .leftJoin('volume_type', 'volume_type.id', 'volume.type_id')
    .leftJoin('volume_group', 'volume_group.id', 'volume.group_id')
    .selectAll('volume_mirror')
    .select(['volume.type_id as typeId', 'volume.group_id as groupId', 'specs_json', 'replication'])
    .select(['volume.created_at_us as createdUs', 'volume.name', 'volume_type.name as typeName'])
    .orderBy('volume.created_at_us')
    .orderBy('volume_mirror.id')
    .execute();
  return joined.map((columns) => {
    const { typeId, groupId, createdUs, specs_json, replication, name, typeName, ...row } = columns;
    // A failover must not end the mirror because this region's type of that name has other specs.
    const keepsType = typeId === row.type_id || isReplicated({ specs_json: specs_json ?? '{}' });
    return {
      row,
      name,
      typeId,
      typeName,
      groupId: replication === 'enabled' ? (groupId ?? undefined) : undefined,
      isWanted: keepsType && replication !== 'disabled',
      syncedUntilUs: row.pin === null ? (createdUs ?? row.pin_at_us) : row.pin_at_us,
      specsJson: specs_json ?? undefined,
    };
  });
}

/**
 * Creates a mirror for each volume of a replicated type that has no mirror, even without a peer.
 */
async function addMirrors(store: MirrorStore, { peers }: RegionView): Promise<void> {
  const { core } = store;
  for (const type of (await core.db.selectFrom('volume_type').selectAll().execute()).filter(
    isReplicated,
  )) {
    const peer = await findTarget(core, type, peers);
    if (peer !== undefined && regionOf(type.specs_json) !== undefined)
      await keepTarget(core, type.id, peer);
    const volumes = await core.db
      .selectFrom('volume')
      .leftJoin('volume_group', 'volume_group.id', 'volume.group_id')
      .select(['volume.id', 'volume.created_at_us', 'replication'])
      .where('volume.type_id', '=', type.id)
      .where('volume.made', '=', 1)
      // The other region would let tenants write its copy, which a failback then brings here.
      .where('volume.share_name', 'is', null)
      .where('volume.id', 'not in', core.db.selectFrom('volume_mirror').select('id'))
      .execute();
    const wanted = volumes.filter(({ replication }) => replication !== 'disabled');
    await store.reconcileAll(wanted.map(({ id }) => id));
    for (const { id, created_at_us } of wanted.filter(({ id }) => store.isReconciled(id))) {
      const first: MirrorRow = {
        ...newMirror,
        id,
        role: 'primary',
        term: 1,
        is_origin: 1,
        pin_at_us: created_at_us,
        peer: peer?.name ?? '',
        peer_id: peer?.id ?? '',
        type_id: type.id,
      };
      await store.locked([id], async (rows) => rows.length > 0 || store.update([first], {}));
    }
  }
}

/** Records which region the type's name means, when that region is first seen. */
async function keepTarget(core: VolumeCore, type_id: string, peer: PeerRegion): Promise<void> {
  const isKept = async (db: Db | Tx) =>
    (await findRow(db, 'volume_type_peer', { type_id, region: peer.name })) !== undefined;
  if (await isKept(core.db)) return;
  await core.change(async (transaction) => {
    const type = await findRow(transaction, 'volume_type', { id: type_id }, ['id']);
    if (type !== undefined && !(await isKept(transaction)))
      await setTarget(transaction, type_id, peer);
  });
}
