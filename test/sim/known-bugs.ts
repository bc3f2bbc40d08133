/** The past and plausible bugs that `planted-bugs.ts` applies to a copy of the sources. */

import type { Bug } from './bug.ts';
import { clockBugs } from './clocks/known-bugs.ts';
import { failoverBugs } from './failover/known-bugs.ts';
import { gatewayBugs } from './gateways/known-bugs.ts';
import { leaseBugs } from './leases/known-bugs.ts';
import { memberBugs } from './members/known-bugs.ts';
import { ownerBugs } from './owners/known-bugs.ts';
import { productBugs } from './product/known-bugs.ts';
import { regionLinkBugs } from './regions/link/known-bugs.ts';
import { regionBugs } from './regions/region-bugs.ts';
import { rollbackBugs } from './rollbacks/known-bugs.ts';
import { workerBugs } from './worker-bugs.ts';

export const bugs: readonly Bug[] = [
  ...productBugs,
  ...ownerBugs,
  ...rollbackBugs,
  ...regionBugs,
  ...regionLinkBugs,
  ...failoverBugs,
  ...gatewayBugs,
  ...leaseBugs,
  ...memberBugs,
  ...workerBugs,
  ...clockBugs,
  {
    name: 'skipped sync of the log',
    file: 'storage-node/log/tail-writer.ts',
    from: 'const synced = { isSynced: true } as const;',
    to: 'const synced = { isSynced: false } as const;',
  },
  {
    name: 'zeroes ahead land on a group of the log',
    file: 'storage-node/log/tail-writer.ts',
    from: 'if (offset + group.length > this.fillingFrom) await this.filling;',
    to: '',
  },
  {
    name: 'wrong merge: an older version replaces a newer',
    file: 'storage-node/register.ts',
    from: "if (order < 0) return { decision: 'superseded', by: newer(accepted, promised) };",
    to: '',
  },
  {
    name: 'promises are not kept',
    file: 'storage-node/register.ts',
    from: 'if (promised !== undefined && compareVersions(version, promised) < 0)',
    to: 'if (promised === undefined && accepted === undefined && version.timeUs < 0)',
  },
  {
    name: 'one of three acknowledges a write',
    file: 'quorum/quorum.ts',
    from: '{ majority: 2, blocking: 2 },',
    to: '{ majority: 1, blocking: 3 },',
  },
  {
    name: 'a read does not write back',
    file: 'quorum/rows/row-reader.ts',
    from: 'if (seen.holders >= majority) return this.complete(key, body, seen);',
    to: 'if (seen.holders >= 1) return this.complete(key, body, seen);',
  },
  {
    name: 'blocks of blobs are not verified',
    file: 'storage-node/blobs/block-sums.ts',
    from: 'return sums.equals(table.subarray(4 * first, 4 * first + sums.length));',
    to: 'return true;',
  },
  {
    name: 'an empty disk answers readers',
    file: 'storage-node/store/refill-mark.ts',
    from: 'if (this.active) throw refilling();',
    to: '',
  },
  {
    name: 'early reclaim: no time of grace',
    file: 'replicator/devices/reclaim/suspects.ts',
    from: 'return pass.startedMs - sinceMs >= Math.max(periods.orphanGraceMs, keepMs);',
    to: 'return true;',
  },
  {
    name: 'reclaim overlooks what one device alone holds',
    file: 'replicator/devices/reclaim/roots.ts',
    from: 'const sources = agreed ? holders.slice(0, 1) : holders;',
    to: 'const sources = holders.slice(0, 1);',
  },
  {
    name: 'lost hand-back: a stand-in lets go before the owners have it',
    file: 'replicator/devices/copy/partition-repairer.ts',
    from: 'const targets = strangers.length > 0 ? await withoutGood(owners, blob) : lacking;',
    to: `const targets = lacking;
        for (const one of strangers)
          await one.call((service) => service.deleteBlob({ id: blob.id, hash: blob.hash }));
        if (strangers.length > 0) return;`,
  },
  {
    name: 'a refill ends before everything was copied',
    file: 'replicator/devices/jobs/repair.ts',
    from: 'if (!pass.whole || pass.behind.has(peer.device) || pass.away.has(peer.device)) continue;',
    to: '',
    // Otherwise the final copy of the fences would wait for unreachable devices.
    also: [
      {
        file: 'replicator/devices/jobs/repair.ts',
        from: 'layout.peers.filter(({ device }) => !pass.refilling.has(device));',
        to: 'layout.peers.filter(({ device }) => pass.reachable.has(device) && !pass.refilling.has(device));',
      },
    ],
  },
  {
    name: 'a late write brings back what was deleted and forgotten',
    file: 'storage-node/register.ts',
    from: 'if (forgottenUs === 0 || state.accepted !== undefined || version.timeUs > forgottenUs)',
    to: 'if (forgottenUs >= 0)',
  },
  {
    name: 'a stand-in takes a late write of what was deleted and forgotten',
    file: 'replicator/devices/reclaim/tombstones.ts',
    from: 'await this.fenceAll(groups);',
    to: '',
  },
  {
    name: 'the end of a refill is not synced',
    file: 'storage-node/store/refill-mark.ts',
    from: 'await this.disk.syncDirectory(this.folder);',
    to: '',
  },
  {
    name: 'bodies of two versions share an id, and their fragments mix',
    file: 'quorum/erasure/erasure-blobs.ts',
    from: 'const stem = newBlobId(this.core);',
    to: "const stem = Math.floor(this.core.clock.monotonicMs() / 600_000).toString(16).padStart(32, '0');",
  },
  {
    name: 'a ring change lets old owners go before new ones are filled',
    file: 'membership/ring/next-action.ts',
    from: 'const next = nextWave(ring, goal, { partitionsMax, dead, space });',
    to: 'const next = undefined as Ring | undefined;',
  },
  {
    name: 'a stand-in that agrees keeps its rows',
    file: 'replicator/devices/compare/row-differences.ts',
    from: 'at >= owners ? one === undefined : one?.aggregate.digest === digest,',
    to: 'at >= owners && one === undefined ? true : one?.aggregate.digest === digest,',
  },
  {
    name: 'a blob counts as stored although its file is gone',
    file: 'storage-node/store/blobs/blobs.ts',
    from: '    if (state.slot === 0) return true;',
    to: '    return true;',
    also: [
      {
        file: 'storage-node/store/blobs/blobs.ts',
        from: "      if (isFailure(error, 'missing')) return undefined;\n",
        to: '',
      },
    ],
  },
  {
    name: 'an object is written by what its container was when the request began',
    only: 'objects',
    file: 'objects/containers/current-container.ts',
    from: 'let found = remembered(context, target) ?? (await find(context, target));',
    to: 'let found = { container: target.container, isPresent: () => true, renew: async () => {}, extend() {} };',
  },
  {
    name: 'turning versions on is acknowledged before other processes know',
    only: 'objects',
    file: 'objects/containers/change-container.ts',
    from: 'await fenceWriters(context, step);',
    to: 'await context.clock.sleep(0);',
  },
  {
    name: 'bytes of a moved object go when nobody knows whether it moved',
    only: 'objects',
    file: 'objects/move-object.ts',
    from: 'if (!isUsed || isRefusal(error)) context',
    to: 'context',
  },
  {
    name: 'an upload that was completed, perhaps, is called off with its bytes',
    only: 'objects',
    file: 'objects/uploads/complete-upload.ts',
    from: "if (before === 'open' && (!isSent || isRefusal(error))) await reopen",
    to: 'await reopen',
    also: [
      {
        file: 'objects/blobs/deletion-queue.ts',
        from: 'const objects = isShared ? refs.filter(({ table }) => table === objectTable) : [];',
        to: 'const objects: RowRef[] = [];',
      },
    ],
  },
  {
    name: 'a container is deleted while another process still writes into it',
    only: 'objects',
    file: 'objects/containers/delete-container.ts',
    from: 'await context.fences.raise(container.id);',
    to: 'await context.clock.sleep(0);',
  },
  {
    name: 'fencing: a shard move takes its steps without a fence',
    only: 'objects',
    file: 'objects/shards/shard-mover.ts',
    from: 'await fences.raise(id, drain);',
    to: '',
  },
  {
    name: 'fencing: a device answers a stale reader',
    only: 'objects',
    file: 'storage-node/store/rows/rows.ts',
    from: 'Row | undefined {\n    this.options.fences.checkRow(key.fence);',
    to: 'Row | undefined {',
  },
  {
    name: 'fencing: a device accepts a stale write',
    only: 'objects',
    file: 'storage-node/store/rows/rows.ts',
    from: 'this.options.fences.checkRow(write.key.fence);',
    to: '',
  },
  {
    name: 'fencing: a refused writer keeps its cached container',
    only: 'objects',
    file: 'objects/containers/container-cache.ts',
    from: 'if (this.fences.hasRisen(id, fenceTick)) return true;',
    to: '',
  },
  {
    name: 'fencing: versions are ordered by time alone',
    only: 'objects',
    file: 'wire/versions.ts',
    from: 'epochOf(a) - epochOf(b) || ',
    to: '',
  },
  {
    name: 'bytes that were lent go with their owner',
    only: 'objects',
    file: 'objects/blobs/blob-shares.ts',
    from: ' && holders.size === 0 ? completeIn',
    to: ' ? completeIn',
  },
  {
    name: 'a lifecycle rule deletes what it listed, whatever that is by now',
    only: 'objects',
    file: 'objects/versions/deletion-rule.ts',
    from: 'if (onlyIf === undefined) return;',
    to: 'return;',
  },
  {
    name: 'a head is replaced before its pending deletions are in the table',
    only: 'objects',
    file: 'objects/versions/change-versions.ts',
    from: '    writePending(versions),\n    isKept',
    to: '    isKept',
  },
  {
    name: 'a late copy of a version overwrites its tombstone',
    only: 'objects',
    file: 'objects/versions/version-table.ts',
    from: 'if (await context.tables.putAt(row, value, { version: stamp, frees, allow })) return;',
    to: 'return void (await (value ? context.tables.put(row, value, { frees }) : context.tables.delete(row)));',
  },
  {
    name: 'a failed write takes effect after versioning was changed',
    only: 'objects',
    file: 'objects/versions/settle-head.ts',
    from: 'const settlingUs = 3_600_000_000;',
    to: 'const settlingUs = Number.NEGATIVE_INFINITY;',
  },
  {
    name: 'a full device refuses the deletion of a version',
    only: 'objects',
    file: 'objects/versions/delete-version.ts',
    from: 'deleted, frees: true, override',
    to: 'deleted, override',
  },
  {
    name: 'what was not flushed dies with the process',
    only: 'volumes',
    file: 'block-gateway/engine/engine.ts',
    from: 'memory: options.memory,',
    to: 'memory: undefined,',
  },
  {
    name: 'a FLUSH of long writes does not wait for their upload',
    only: 'volumes',
    file: 'block-gateway/engine/flusher.ts',
    from: 'this.giveUp = () => resolve(false);',
    to: 'resolve(true);',
  },
  {
    name: 'a stored segment counts as durable without the earlier ones',
    only: 'volumes',
    file: 'block-gateway/engine/segments/stored-mark.ts',
    from: '(waiter) => waiter.number <= this.through);',
    to: '(waiter) => waiter.number <= Math.max(number, this.through));',
  },
  {
    name: 'the cleaner moves data that was overwritten while it read',
    only: 'volumes',
    file: 'block-gateway/engine/cleaning/mover.ts',
    from: 'for (const part of livePartsOf(state, copy))',
    to: 'for (const part of [copy])',
  },
  {
    name: 'a number of the read cache is given twice',
    only: 'volumes',
    file: 'block-gateway/engine/segments/segments.ts',
    from: '    const id = this.counter.next++;',
    to: '    const id = this.free.pop() ?? this.counter.next++;',
    also: [
      {
        file: 'block-gateway/engine/segments/segments.ts',
        from: '  private counter = { next: 0 };',
        to: '  private counter = { next: 0 };\n  private readonly free: number[] = [];',
      },
      {
        file: 'block-gateway/engine/segments/segments.ts',
        from: '    dropped(entry.id);',
        to: '    dropped(entry.id);\n    this.free.push(entry.id);',
      },
    ],
  },
  {
    name: 'writes of a cut connection go on',
    only: 'volumes',
    file: 'block-gateway/volumes/nbd-exports.ts',
    from: "ending.abort(new Failure('closed', 'nbd-gone', 'The NBD client disconnected'));",
    to: '',
    // Otherwise the next session would fence them.
    also: [
      {
        file: 'block-gateway/volumes/holder/sessions.ts',
        from: 'one.isSuperseded = true;',
        to: '',
      },
    ],
  },
  {
    name: 'an incremental backup takes a cut segment for a whole one',
    only: 'volumes',
    file: 'block-gateway/volumes/backups/changed-ranges.ts',
    from: 'else if (!this.parts.isOneLineage) yield* this.compareData(earlier, at, bytes);',
    to: '',
  },
  {
    name: 'a volume that another gateway has open is opened here',
    only: 'volumes',
    file: 'block-gateway/volumes/open-elsewhere.ts',
    from: "  if (head.durability === 'local') checkNotOpenElsewhere(head, gateway);",
    to: '',
    also: [
      {
        file: 'block-gateway/volumes/open-elsewhere.ts',
        from: 'if (!isOpenElsewhere(now, gateway)) return true;',
        to: 'if (now.epoch >= 0) return true;',
      },
    ],
  },
  {
    name: 'a clone whose creation failed lets its source go, though its row may be there',
    only: 'volumes',
    file: 'block-gateway/volumes/cloning.ts',
    from: 'if (await attempts.undo(head))',
    to: '',
  },
  {
    name: 'who fails to make a volume deletes what another controller made',
    only: 'volumes',
    file: 'block-gateway/volumes/attempts.ts',
    from: 'if ((await this.giveUp(attempt)) !== undefined) return false;',
    to: 'await this.points.purge((await findHead(tables, attempt.id)) ?? attempt);',
  },
  {
    name: 'an attempt to close that gave up goes on to write a checkpoint',
    only: 'volumes',
    file: 'block-gateway/engine/deadline.ts',
    from: '      givingUp.abort(late);',
    to: '',
    also: [
      {
        file: 'block-gateway/engine/map/checkpointer.ts',
        from: '    if (queue.failure !== undefined) throw queue.failure;\n    const next = queue.border();',
        to: '    const next = queue.newest + 1 - (queue.unstored.length - queue.behind);',
      },
      {
        file: 'block-gateway/engine/map/checkpointer.ts',
        from: 'assert(number === queue.newest,',
        to: 'assert(true,',
      },
    ],
  },
  {
    name: 'the row of a pin counts although it came late',
    only: 'volumes',
    file: 'block-gateway/engine/points/pin-rows.ts',
    from: 'now = stays ? present : { ...pin, isDraft: true };',
    to: 'now = stays ? present : pin;',
  },
];
