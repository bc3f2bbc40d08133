/** Lists the mirrored volumes, and the groups that are replicated together. */
import { findRow } from '#cloud/state';
import type { VolumeCore } from '../core.ts';
import type { MirrorRow } from '../tables.ts';
import { isReplicated, targetOf } from './mirror-rules.ts';
import { type MirrorStore, noTransfer } from './mirror-store.ts';

export interface ListedMirror {
  readonly row: MirrorRow;
  /** Its group, if that is replicated. */
  readonly groupId: string | undefined;
  /** False after a deletion, a retype to an unreplicated type, or disabling the group. */
  readonly isWanted: boolean;
  /** Everything that was written before this time is in both regions. */
  readonly syncedUntilUs: number;
  /** Undefined if the volume is deleted. */
  readonly specsJson: string | undefined;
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
    .select('volume.created_at_us as createdUs')
    .orderBy('volume.created_at_us')
    .orderBy('volume_mirror.id')
    .execute();
  return joined.map(({ typeId, groupId, createdUs, specs_json, replication, ...row }) => {
    // A failover must not end the mirror because this region's type of that name has other specs.
    const keepsType = typeId === row.type_id || isReplicated({ specs_json: specs_json ?? '{}' });
    return {
      row,
      groupId: replication === 'enabled' ? (groupId ?? undefined) : undefined,
      isWanted: keepsType && replication !== 'disabled',
      syncedUntilUs: row.pin === null ? (createdUs ?? row.pin_at_us) : row.pin_at_us,
      specsJson: specs_json ?? undefined,
    };
  });
}

/** Creates a mirror for each volume of a replicated type that has none. */
export async function addMirrors(store: MirrorStore, targets: readonly string[]): Promise<void> {
  const { core } = store;
  for (const type of (await core.db.selectFrom('volume_type').selectAll().execute()).filter(
    isReplicated,
  )) {
    const peer = targetOf(type, targets);
    if (peer === undefined) continue;
    const volumes = await core.db
      .selectFrom('volume')
      .leftJoin('volume_group', 'volume_group.id', 'volume.group_id')
      .select(['volume.id', 'volume.created_at_us', 'replication'])
      .where('volume.type_id', '=', type.id)
      .where('volume.made', '=', 1)
      .where('volume.id', 'not in', core.db.selectFrom('volume_mirror').select('id'))
      .execute();
    for (const { id, created_at_us } of volumes.filter(
      (volume) => volume.replication !== 'disabled',
    ))
      await core.change(async (transaction) => {
        if ((await findRow(transaction, 'volume_mirror', { id })) !== undefined) return;
        const first = {
          role: 'primary',
          term: 1,
          is_origin: 1,
          pin: null,
          pin_at_us: created_at_us,
        } as const;
        await store.save(transaction, { ...noTransfer, ...first, id, peer, type_id: type.id });
      });
  }
}
