/**
 * Failover and failback. With both regions up, a failover is planned: the primary stops its
 * clients, sends the rest, and the secondary takes over. A failover is forced only in the
 * secondary's region, when the primary's region does not answer.
 */

import { type Failure, isFailure, isoSeconds, retry } from '#common';
import { findRow, updateRows } from '#core/state';
import { volumeFailure } from '../failures.ts';
import { addUserMessage } from '../status/messages.ts';
import type { MirrorRow } from '../tables.ts';
import { requireVolumeRow } from '../workflows/create-volume.ts';
import { refuseWriters } from '../writers.ts';
import { isStored } from './lineage.ts';
import type { Failover } from './mirror-link.ts';
import { type ListedMirror, listMirrors } from './mirror-list.ts';
import { findPeer, idsOf, isSending } from './mirror-roles.ts';
import type { MirrorStore } from './mirror-store.ts';

const busyRetries = { firstMs: 50, maxMs: 3_200, attemptsMax: 8 };

const invalidTarget = (why: string): Failure =>
  volumeFailure('refused', { why: `Invalid Replication Target: ${why}.` });

const unreachable = (region: string, remedy: string): Failure =>
  volumeFailure('unavailable', { why: `Region ${region} is unreachable. ${remedy}.` });

export async function failOver(store: MirrorStore, request: Failover): Promise<void> {
  const view = await store.link.view();
  const { self } = view;
  const { incoming, outgoing } = planFailover(await listMirrors(store.core), request, self);
  for (const row of outgoing) {
    const peer = findPeer(view, row);
    if (peer === undefined)
      throw invalidTarget(
        `region ${row.peer} was removed. Join a replacement, and run pileus region protect`,
      );
    if (!peer.isReachable) throw unreachable(peer.name, 'Retry when it is back');
  }
  for (const [peer, rows] of Map.groupBy(incoming, (row) => findPeer(view, row)?.name)) {
    let forced = idsOf(rows);
    try {
      // A removed region cannot hand over, and a new region with the same name is not asked.
      if (peer !== undefined)
        forced = await whileBusy(store, () =>
          store.link.peer(peer, true).handOver(idsOf(rows), request.allowsAttached),
        );
    } catch (error) {
      if (!isFailure(error, 'unreachable') && !isFailure(error, 'busy')) throw error;
      if (request.backendId === 'default')
        throw unreachable(
          peer ?? '',
          `Retry when it is back, or force the failover with the backend ID ${self}`,
        );
    }
    await store.locked(idsOf(rows), async (current) => {
      await force(
        store,
        current.filter(({ id }) => forced.includes(id)),
      );
      for (const { id, term } of current)
        if (!forced.includes(id) && rows.some((row) => row.id === id && row.term === term))
          await updateRows(store.core.db, 'volume', { id }, { replication_status: 'failing-over' });
    });
  }
  for (const [peer, rows] of Map.groupBy(outgoing, (row) => row.peer))
    await handOver(store, { to: peer, ids: idsOf(rows), allowsAttached: request.allowsAttached });
}

/** An overloaded or starting region gets about 6 s, because a forced failover loses writes. */
function whileBusy<T>({ core: { clock } }: MirrorStore, call: () => Promise<T>): Promise<T> {
  return retry({ ...busyRetries, clock, isRetryable: (error) => isFailure(error, 'busy') }, call);
}

/** Determines which mirrors become primary in this region, and which stop being primary. */
function planFailover(
  all: readonly ListedMirror[],
  { backendId, groupId, peer }: Failover,
  self: string,
): { readonly incoming: readonly MirrorRow[]; readonly outgoing: readonly MirrorRow[] } {
  const chosen = all
    .filter(({ row, isWanted }) => isWanted && row.role !== 'ended' && row.peer !== '')
    .filter(({ row }) => (peer ?? row.peer) === row.peer)
    .filter((mirror) => groupId === undefined || mirror.groupId === groupId);
  const rows = chosen.map(({ row }) => row);
  if (rows.length === 0)
    throw invalidTarget('no volume is replicated. Use a volume type with replication_enabled');
  if (backendId === 'default') {
    // A group returns as a whole, to the origin of its oldest volume.
    const sets = [...Map.groupBy(chosen, (mirror) => mirror.groupId ?? mirror.row.id).values()];
    const from = (isOrigin: number) =>
      sets
        .filter(([oldest]) => oldest?.row.is_origin === isOrigin)
        .flat()
        .map(({ row }) => row);
    // Primaries are included, because this region may be unaware of a forced failover.
    return { incoming: from(1), outgoing: from(0).filter(isSending) };
  }
  const passive = rows.filter(({ role }) => role !== 'primary');
  if (backendId === self || (backendId === undefined && rows.some((row) => row.is_origin === 0))) {
    const sources = [...new Set(passive.map((row) => row.peer))];
    if (sources.length > 1)
      throw invalidTarget(
        `volumes of ${sources.join(' and ')} are mirrored here. Name one as the host, as in ${sources[0]}@pileus`,
      );
    return { incoming: passive, outgoing: [] };
  }
  const targets = [...new Set(rows.map((row) => row.peer))];
  if (backendId !== undefined && !targets.includes(backendId))
    throw invalidTarget(`${backendId}. Use default, ${[self, ...targets].join(' or ')}`);
  return {
    incoming: [],
    outgoing: rows.filter((row) => isSending(row) && (backendId ?? row.peer) === row.peer),
  };
}

/** Marks the primaries; the job does the rest. Returns the volumes that have no primary here. */
export async function handOver(
  store: MirrorStore,
  { to, ids, allowsAttached }: { to: string; ids: readonly string[]; allowsAttached: boolean },
): Promise<string[]> {
  const view = await store.link.view();
  return store.locked(ids, async (rows) => {
    const withoutData = new Set<string>();
    for (const { id } of rows) if (!(await isStored(store.core, id))) withoutData.add(id);
    for (const row of allowsAttached ? [] : rows.filter(isSending))
      await refuseWriters(store.core, row.id, { change: 'failed over' });
    return store.change(async (transaction, save) => {
      const others = new Set(ids);
      for (const row of rows.filter((one) => findPeer(view, one)?.name === to && isSending(one))) {
        const { id } = row;
        const volume = await findRow(transaction, 'volume', { id });
        if (volume === undefined) continue;
        const isDeleting =
          volume.operation_id !== null &&
          ['volume.delete', 'volume.discard'].includes(volume.operation_kind ?? '');
        if (isDeleting) others.delete(id);
        if (isDeleting || withoutData.has(id)) continue;
        others.delete(id);
        if (
          !allowsAttached &&
          (await findRow(transaction, 'volume_attachment', { volume_id: id })) !== undefined
        )
          throw volumeFailure('invalid-volume', {
            why: `Volume ${id} is attached. Detach it, or set allow_attached_volume to cut its clients off.`,
          });
        await save({ ...row, role: 'demoting' });
      }
      return [...others];
    });
  });
}

/** Requires the locks. */
export async function force(store: MirrorStore, rows: readonly MirrorRow[]): Promise<void> {
  const { core } = store;
  // Cancels an interrupted planned failover. The other region may already have the next term.
  const interrupted = rows.filter(({ role }) => role === 'demoting' || role === 'yielding');
  await store.update(
    interrupted.map((row) => ({ ...row, term: row.term + 2 })),
    { role: 'primary' },
  );
  const secondaries = rows.filter(({ role }) => role === 'secondary' || role === 'promoting');
  await store.promote(secondaries.filter(({ pin }) => pin !== null));
  await core.change(async (db) => {
    for (const { id, peer, pin, pin_at_us } of secondaries) {
      if (pin === null)
        await updateRows(db, 'volume', { id }, { replication_status: 'failover-error' });
      await addUserMessage(core, db, {
        projectId: (await requireVolumeRow({ db }, id)).project_id,
        resource: { type: 'VOLUME', id },
        event: 'VOLUME_VOLUME_MIRROR_FORCED_FAILOVER',
        text:
          pin === null
            ? `Volume ${id} cannot fail over, because its first copy from region ${peer} was incomplete. Restore it from a backup.`
            : `Volume ${id} was failed over without region ${peer}. It has the writes until ${isoSeconds(pin_at_us)}.`,
        requestId: '',
      });
    }
  });
}
