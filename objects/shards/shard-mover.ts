/**
 * Online resharding. A requested move passes through the stored steps `detect`, `seal` and `carry`;
 * rows move in the last. Each step is a compare-and-set of the shard map, so a move resumes after a
 * crash, and users of earlier maps are fenced before each step.
 *
 * The process that took the last step moves the rows, and another takes over if it stalls. Two
 * concurrent movers are wasteful but correct.
 */

import { assert, type Clock, type Logger, unlessLate } from '#common';
import type { Tables } from '#quorum';
import type { CacheInvalidations } from '../epochs/cache-invalidations.ts';
import type { ContainerFences } from '../epochs/container-fences.ts';
import { objectTable, versionTable } from '../rows/tables.ts';
import { nextPace, paceAlone } from './move-pace.ts';
import {
  decodeShardRow,
  encodeShardRow,
  layoutOf,
  nameIn,
  partitionOf,
  partitionsOf,
  retiredShardSetsMax,
  type ShardMap,
  type ShardMove,
  type ShardRow,
  type ShardSet,
  shardMapRef,
} from './shard-map.ts';

export interface MoverParts {
  readonly tables: Tables;
  readonly clock: Clock;
  readonly log: Logger;
  readonly fences: ContainerFences;
  readonly invalidations: CacheInvalidations;
  readonly mapLifeMs: number;
  /** Marks the container's row as sharded. False if the container no longer exists. */
  readonly mark: (row: ShardRow) => Promise<boolean>;
}

/** A move without progress for this many lifetimes of a map is taken over. */
const patience = 2.1;
/** How long a fence waits for writes in flight. Raising the fence before they end is safe. */
const drainMsMax = 5_000;
/** How long one container's rows are moved before the mover goes on to the next container. */
const visitMs = 200;
/** How long a deletion may have been in flight when the move began. */
const underWayUs = 3_600_000_000;

/** This process's last observation of a move. */
interface Seen {
  readonly epoch: number;
  /** The move's position, when it was first seen, and whether this process advanced it. */
  readonly progress: string;
  readonly progressMs: number;
  readonly isOurs: boolean;
  /**
   * The last change of the map had an unknown outcome, so the next map may be this process's own.
   */
  readonly isUnanswered?: true;
}

export class ShardMover {
  /** Counted since this process started. */
  rowsMoved = 0;
  /** A step of this round has left a move before `carry`, where every write costs several. */
  isPreparing = false;
  private pace = paceAlone;
  private rowsAtPacing = 0;
  private readonly parts: MoverParts;
  private before = new Map<string, Seen>();
  private now = new Map<string, Seen>();

  constructor(parts: MoverParts) {
    this.parts = parts;
  }

  /** Drops the observations of containers that were not visited in the last round. */
  beginRound(): void {
    this.before = this.now;
    this.now = new Map();
    this.isPreparing = false;
  }

  /** Sets the pace from the clients' requests since the last call. */
  noteRequests(requests: number): void {
    this.pace = nextPace(this.pace, { requests, rows: this.rowsMoved - this.rowsAtPacing });
    this.rowsAtPacing = this.rowsMoved;
  }

  /** Keeps the observation of a container that is not visited in this round. */
  skip(id: string): void {
    const seen = this.before.get(id);
    if (seen !== undefined) this.now.set(id, seen);
  }

  /** Takes the next step or moves some rows. True if more work is ready. */
  async advance(row: ShardRow, signal: AbortSignal): Promise<boolean> {
    const seen = await this.observe(row);
    if (seen === undefined) return false;
    const { clock, mapLifeMs } = this.parts;
    const isStalled = clock.monotonicMs() - seen.progressMs > mapLifeMs * patience;
    const { move } = row.map;
    if (move?.step === 'carry') return (seen.isOurs || isStalled) && this.carry(row, move, signal);
    await this.fence(row);
    await this.change(row, (map, versionUs) => nextStep(this.noteFence(map), versionUs));
    this.isPreparing ||= move?.step !== 'seal';
    return true;
  }

  /**
   * Fences the users of earlier maps. A write that only some replicas refuse may have an unknown
   * outcome, so workers and members first adopt the new epoch and finish their earlier writes.
   */
  private async fence({ id, account, name }: ShardRow): Promise<void> {
    const { fences, invalidations, clock } = this.parts;
    const drain = (fenceEpoch: number) => {
      const container = { name, id, fenceEpoch };
      const others = invalidations.announce({ account, container, drains: true });
      return unlessLate(clock, drainMsMax, Promise.all([fences.drain(id), others]));
    };
    await fences.raise(id, drain);
  }

  private noteFence(map: ShardMap): ShardMap {
    const fenced = { ...map, fencedSince: map.fencedSince ?? map.epoch };
    // Needed even with one clock, because repair can give a row of an old shard a new time.
    return map.move === undefined ? { ...fenced, rowEpochs: true } : fenced;
  }

  /** If the container no longer exists, deletes its map and returns false. */
  async isNeeded(row: ShardRow): Promise<boolean> {
    if (await this.parts.mark(row)) return true;
    await this.parts.tables.delete(shardMapRef(row.id));
    return false;
  }

  /** Moves late rows out of old shards, such as from handoffs, unless a newer version exists. */
  async sweep({ id, map }: ShardRow, signal: AbortSignal): Promise<void> {
    for (const left of map.left)
      if (!(await this.isEmpty(id, left)))
        for (const table of [objectTable, versionTable])
          for (let after: string | undefined = ''; after !== undefined;) {
            signal.throwIfAborted();
            const way = wayOf(table, id, left, map.now);
            const page = { ...way, ...this.pace, after, deletedSinceUs: Infinity };
            ({ after } = await this.parts.tables.carry(page));
          }
  }

  private async observe(row: ShardRow): Promise<Seen | undefined> {
    const { epoch, move } = row.map;
    const progress = progressOf(move);
    const nowMs = this.parts.clock.monotonicMs();
    let seen = this.now.get(row.id) ?? this.before.get(row.id);
    const isOurs = seen?.isUnanswered === true;
    if (seen?.epoch !== epoch) {
      if (!(await this.isNeeded(row))) return undefined;
      seen = { epoch, progress, progressMs: this.parts.clock.monotonicMs(), isOurs };
    } else if (seen.progress !== progress) seen = { epoch, progress, progressMs: nowMs, isOurs };
    this.now.set(row.id, seen);
    return seen;
  }

  private async carry(row: ShardRow, move: ShardMove, signal: AbortSignal): Promise<boolean> {
    const { clock } = this.parts;
    const untilMs = clock.monotonicMs() + visitMs;
    let now = move;
    while (clock.monotonicMs() < untilMs && !signal.aborted && !isCarried(now))
      now = await this.carryPage(row, now);
    if (!isCarried(now)) {
      if (now !== move) await this.change(row, (map) => ({ ...map, move: now }));
      return true;
    }
    await this.fence(row);
    // A long-delayed write may have appeared behind the cursor.
    const isEmpty = await this.isEmpty(row.id, row.map.now);
    await this.change(row, (map) =>
      isEmpty ? arrived(this.noteFence(map), now) : restartCarry(map, now),
    );
    return true;
  }

  private async carryPage(row: ShardRow, move: ShardMove): Promise<ShardMove> {
    const { objects, versions } = move.after;
    const table = objects === undefined ? versionTable : objectTable;
    const carried = await this.parts.tables.carry({
      ...wayOf(table, row.id, row.map.now, move.to),
      ...this.pace,
      after: objects ?? versions ?? '',
      deletedSinceUs: move.startedUs - underWayUs,
    });
    const after =
      table === objectTable
        ? { objects: carried.after, versions }
        : { objects: undefined, versions: carried.after };
    this.rowsMoved += carried.rows;
    return { ...move, after, rowsMoved: move.rowsMoved + carried.rows };
  }

  private async isEmpty(id: string, shards: ShardSet): Promise<boolean> {
    for (const table of [objectTable, versionTable])
      for (const partition of partitionsOf(id, shards))
        if ((await this.parts.tables.totals(table, partition)).rows > 0) return false;
    return true;
  }

  /** Does nothing if another process has already advanced the map. */
  private async change(
    row: ShardRow,
    change: (map: ShardMap, versionUs: number) => ShardMap,
  ): Promise<void> {
    const { tables, log, clock } = this.parts;
    let next: ShardMap | undefined;
    await tables
      .update(shardMapRef(row.id), (present) => {
        next = undefined;
        if (present === undefined) return 'keep';
        const { map } = decodeShardRow(present);
        if (map.epoch !== row.map.epoch) return 'keep';
        // Tombstones before this time are not moved, and a row's version may be in the future.
        next = change(map, Math.min(present.version.timeUs, clock.earliestUs()));
        // Invariant: the map advances one step at a time, because each step needs its own fence.
        assert(next.epoch === map.epoch || next.epoch === map.epoch + 1, 'no step is skipped');
        // Invariant: a move goes to a new generation, so old and new shards share no partition key.
        const isNewMove = map.move === undefined && next.move !== undefined;
        assert(!isNewMove || next.move?.to.generation !== map.now.generation, 'a new generation');
        return encodeShardRow({ ...row, map: next });
      })
      .catch((error: unknown) => {
        const seen = this.now.get(row.id);
        if (seen !== undefined) this.now.set(row.id, { ...seen, isUnanswered: true });
        throw error;
      });
    if (next === undefined) return;
    const { epoch, move } = next;
    const nowMs = clock.monotonicMs();
    const isSame = epoch === row.map.epoch;
    const progress = progressOf(move);
    this.now.set(row.id, { epoch, progress, progressMs: nowMs, isOurs: true });
    if (isSame) return;
    const fields = { container: row.name, shards: move?.to.count ?? next.now.count };
    log.info({ ...fields, step: move?.step ?? 'done' }, 'container resharding');
  }
}

function wayOf(table: string, id: string, from: ShardSet, to: ShardSet) {
  const place = (sort: string) => {
    const name = nameIn(table, sort);
    return { from: partitionOf(id, from, name), to: partitionOf(id, to, name) };
  };
  return { table, leaving: partitionsOf(id, from), place };
}

function isCarried({ after }: ShardMove): boolean {
  return after.objects === undefined && after.versions === undefined;
}

function progressOf(move: ShardMove | undefined): string {
  return move === undefined ? '' : JSON.stringify([move.step, move.rowsMoved, move.after]);
}

const fromTheFirst = { objects: '', versions: '' };

/**
 * Computes the next map. `versionUs` is the version time of the current map. That map's readers
 * issue only later versions, whatever their clocks show, so versions alone distinguish a deletion
 * before the move from a later deletion.
 */
export function nextStep(map: ShardMap, versionUs: number): ShardMap {
  const { move, wanted, wantedSlices, ...rest } = map;
  const epoch = map.epoch + 1;
  if (move !== undefined)
    return { ...map, epoch, move: { ...move, step: move.step === 'detect' ? 'seal' : 'carry' } };
  if (wanted === undefined) return map;
  const to = { generation: map.now.generation + 1, ...layoutOf(wanted, wantedSlices) };
  const begun = {
    to,
    step: 'detect' as const,
    startedUs: versionUs,
    rowsMoved: 0,
    after: fromTheFirst,
  };
  return { ...rest, epoch, move: begun };
}

function arrived({ epoch, now, left, move: _, ...rest }: ShardMap, { to }: ShardMove): ShardMap {
  return { ...rest, epoch: epoch + 1, now: to, left: [...left, now].slice(-retiredShardSetsMax) };
}

function restartCarry(map: ShardMap, move: ShardMove): ShardMap {
  return { ...map, move: { ...move, after: fromTheFirst } };
}
