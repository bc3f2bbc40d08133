/**
 * Decides when to reshard, by size and by load. Busy containers are counted on a sample of writes,
 * and sharded containers periodically. Any process may run the move.
 */

import {
  Failure,
  isFailure,
  messageOf,
  type Random,
  type StepOutcome,
  type ThreadCalls,
} from '#common';
import type { StoredRow } from '#quorum';
import { objectTable, versionTable } from '../rows/tables.ts';
import { createWorkIndex } from '../work-index.ts';
import { RunningMoves } from './running-moves.ts';
import { evenCount, planShardsByLoad, ShardLoad, slicesUsed } from './shard-load.ts';
import {
  allMaps,
  decodeShardRow,
  encodeShardRow,
  layoutOf,
  type ShardLayout,
  type ShardMap,
  type ShardRow,
  shardMapRef,
  shardsMax,
  unshardedMap,
} from './shard-map.ts';
import type { ShardedContainer } from './shard-maps.ts';
import type { MoverParts, ShardMover } from './shard-mover.ts';
import { sumOf } from './sharded-tables.ts';

export interface ShardPlannerParts extends Pick<MoverParts, 'tables' | 'clock' | 'log'> {
  readonly random: Random;
  readonly mover: ShardMover;
  /** The most rows per shard. 0 disables automatic resharding. */
  readonly rowsMax: number;
  /** Requests per second in this worker above which a container is sharded. 0 disables that. */
  readonly requestsMax: number;
  readonly workers: Pick<ThreadCalls, 'count' | 'active' | 'slices'>;
}

/** One write in this many triggers a count, so no per-container state is needed. */
const writesBetweenCounts = 4_096;
const dueMax = 1_000;
const roundMs = 600_000;
const visitsPerStepMax = 100;
const cursorNote = 'shard upkeep';
/** New shards are at most a quarter full, so that the next split is far off. */
const growthFactor = 4;
/** Moving a row costs more than a request, so a short burst must not reshard a large container. */
const requestsPerMovedRow = 1 / 2;

export class ShardPlanner {
  /** Why a container was skipped in the last step. */
  lastError: unknown;
  readonly moves: RunningMoves;
  private readonly parts: ShardPlannerParts;
  /** Containers to be counted. */
  private readonly due = new Set<string>();
  private nextRoundMs: number;
  /** The last container visited: empty between rounds, undefined until it is loaded. */
  private cursor: string | undefined;
  /** Undefined with a single slice. */
  private load: ShardLoad | undefined;

  constructor(parts: ShardPlannerParts) {
    this.parts = parts;
    this.moves = new RunningMoves(parts);
    this.nextRoundMs = parts.clock.monotonicMs() + roundMs;
  }

  noteWrite(id: string): void {
    if (this.parts.random.below(writesBetweenCounts) > 0) return;
    if (this.due.size < dueMax) this.due.add(id);
  }

  noteRequest(id: string, { now, move, wanted }: ShardMap): void {
    if (move === undefined && wanted === undefined) this.load?.note(id, now);
  }

  async find({ id, account, name }: ShardedContainer): Promise<ShardRow> {
    const row = await this.parts.tables.get(shardMapRef(id));
    return row === undefined ? { id, account, name, map: unshardedMap } : decodeShardRow(row);
  }

  /**
   * Requests a layout. The request is dropped if the map has changed since `planned`. Without
   * `planned`, the request is the operator's.
   */
  async want(
    container: ShardedContainer,
    layout: ShardLayout,
    planned?: ShardMap,
  ): Promise<ShardRow> {
    const { count, slices } = layout;
    if (!Number.isInteger(count) || count < 1 || count > shardsMax) {
      const message = 'A container must have between 1 and 256 shards';
      throw new Failure('invalid', 'shards-invalid', message, { facts: { shards: count } });
    }
    let row: ShardRow = { ...container, map: unshardedMap };
    await this.parts.tables.update(shardMapRef(container.id), (present) => {
      const { map } = present === undefined ? { map: unshardedMap } : decodeShardRow(present);
      row = { ...container, map };
      if (planned && (map.epoch !== planned.epoch || map.wanted !== undefined)) return 'keep';
      if (map.move !== undefined) {
        const message = 'The container is already being resharded. Wait until that finishes';
        throw new Failure('conflict', 'shards-moving', message, {
          facts: { container: container.name, shards: map.move.to.count },
        });
      }
      const { wanted, wantedSlices, countMin: minBefore = 1, ...rest } = map;
      const countMin = planned ? minBefore : count;
      const still = { ...rest, ...(countMin > 1 && { countMin }) };
      const isReached = isSame(layout, map.now);
      const isKnown =
        wanted === undefined ? isReached : isSame(layout, layoutOf(wanted, wantedSlices));
      if (isKnown && countMin === minBefore) return 'keep';
      const next = { ...still, wanted: count, ...(slices && { wantedSlices: slices }) };
      row = { ...container, map: isReached ? still : next };
      return encodeShardRow(row);
    });
    // A worker that runs no moves would never remove the entry.
    if (row.map.wanted !== undefined && this.cursor !== undefined) this.moves.add(container.id);
    return row;
  }

  /** One bounded step of background work. `containerOf` resolves a container's ID. */
  async step(
    signal: AbortSignal,
    containerOf: (id: string) => ShardedContainer | undefined,
  ): Promise<StepOutcome> {
    await this.watch(containerOf);
    this.lastError = undefined;
    let isBusy = false;
    this.parts.mover.beginRound();
    for (const row of await this.moves.read(() => this.all())) {
      signal.throwIfAborted();
      await this.attempt(row, async () => {
        isBusy = (await this.moves.advance(row, signal)) || isBusy;
      });
    }
    const isVisiting = await this.visitSome(signal);
    this.lastError ??= this.moves.pause;
    return isBusy || isVisiting ? 'busy' : 'idle';
  }

  /** Continues the periodic round over all sharded containers. True while the round lasts. */
  private async visitSome(signal: AbortSignal): Promise<boolean> {
    const { clock, mover, tables } = this.parts;
    const workIndex = createWorkIndex(this.parts);
    this.cursor ??= (await workIndex.readCursor(cursorNote)) ?? '';
    const marker = this.cursor;
    if (marker === '' && clock.monotonicMs() < this.nextRoundMs) return false;
    const { entries, more } = await tables.list({ ...allMaps, marker, limit: visitsPerStepMax });
    for (const row of entries.flatMap(({ row }) => (row ? decodeShardRow(row) : []))) {
      signal.throwIfAborted();
      if (row.map.move !== undefined || row.map.wanted !== undefined) continue;
      await this.attempt(row, async () => {
        if (!(await mover.isNeeded(row))) return;
        await mover.sweep(row, signal);
        await this.fit(row, row.map);
      });
    }
    this.cursor = more ? (entries.at(-1)?.row?.sort ?? '') : '';
    if (!more) this.nextRoundMs = clock.monotonicMs() + roundMs;
    if (this.cursor !== marker) await workIndex.writeCursor(cursorNote, this.cursor);
    return more;
  }

  /** Requests resharding based on this worker's load. Reads nothing while idle. */
  async watch(containerOf: (id: string) => ShardedContainer | undefined): Promise<void> {
    await this.countGrown(containerOf);
    const { clock, workers, rowsMax, requestsMax: perSecondMax } = this.parts;
    const { count, active, slices } = workers;
    if (count === 1 || rowsMax === 0 || perSecondMax === 0) return;
    this.load ??= new ShardLoad(clock.monotonicMs());
    const loads = this.load.sample(clock.monotonicMs(), active > 1);
    if (active === 1 || slices < active) return;
    for (const [id, layout] of planShardsByLoad(loads, { slices, perSecondMax })) {
      const container = containerOf(id);
      if (container !== undefined)
        await this.attempt(container, () => this.widen(container, layout));
    }
  }

  private async widen(container: ShardedContainer, layout: ShardLayout): Promise<void> {
    const { map } = await this.find(container);
    const { now } = map;
    const isWider = now.slices === undefined || slicesUsed(layout) > slicesUsed(now);
    if (map.move !== undefined || !isWider || layout.count < now.count) return;
    const requests = (await this.countRows(container, map)) * requestsPerMovedRow;
    if (this.load?.hasHad(container.id, requests / this.parts.workers.active))
      await this.start(container, layout, map);
  }

  private async countRows({ id }: ShardedContainer, map: ShardMap): Promise<number> {
    const objects = await sumOf(this.parts.tables, objectTable, id, { map });
    const versions = await sumOf(this.parts.tables, versionTable, id, { map });
    return Math.max(objects.rows, versions.rows);
  }

  /** A container with unreachable devices must not delay the others. */
  private async attempt({ name }: ShardedContainer, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!isFailure(error) || error.kind === 'closed' || error.kind === 'bug') throw error;
      this.parts.log.warn({ container: name, err: error }, 'container resharding was postponed');
      this.lastError = error;
    }
  }

  async *all(): AsyncGenerator<ShardRow, void, undefined> {
    let marker: string | undefined;
    for (;;) {
      const page = await this.parts.tables.list({
        ...allMaps,
        limit: 1_000,
        ...(marker === undefined ? {} : { marker }),
      });
      const rows = page.entries.flatMap(({ row }): StoredRow[] => (row === undefined ? [] : [row]));
      for (const row of rows) yield decodeShardRow(row);
      marker = rows.at(-1)?.sort;
      if (!page.more || marker === undefined) return;
    }
  }

  private async countGrown(
    containerOf: (id: string) => ShardedContainer | undefined,
  ): Promise<void> {
    for (const id of this.due) {
      this.due.delete(id);
      const container = containerOf(id);
      if (container === undefined) continue;
      await this.attempt(container, async () =>
        this.fit(container, (await this.find(container)).map),
      );
    }
  }

  /** Starts resharding a container that has too many rows per shard, or far too few. */
  private async fit(container: ShardedContainer, map: ShardMap): Promise<void> {
    const { rowsMax } = this.parts;
    if (rowsMax === 0 || map.move !== undefined || map.wanted !== undefined) return;
    const rows = await this.countRows(container, map);
    const targetCount = Math.max(targetShardCount(rows, map.now.count, rowsMax), map.countMin ?? 1);
    if (targetCount === map.now.count) return;
    // A shard stays in each slice that has a shard, or the next burst would undo the merge.
    const count = evenCount(targetCount, slicesUsed(map.now));
    if (count !== map.now.count) await this.start(container, layoutOf(count, map.now.slices), map);
  }

  private async start(
    container: ShardedContainer,
    layout: ShardLayout,
    planned: ShardMap,
  ): Promise<void> {
    const { log } = this.parts;
    try {
      await this.want(container, layout, planned);
    } catch (error) {
      if (!isFailure(error, 'conflict')) throw error;
      log.info(
        { container: container.name },
        `the container was not resharded: ${messageOf(error)}`,
      );
    }
  }
}

const isSame = (a: ShardLayout, b: ShardLayout): boolean =>
  a.count === b.count && a.slices === b.slices;

/** Grows when shards are full, and shrinks when a quarter of them would be half empty. */
export function targetShardCount(rows: number, count: number, rowsMax: number): number {
  const best = Math.min(
    shardsMax,
    2 ** Math.ceil(Math.log2(Math.max(1, (rows * growthFactor) / rowsMax))),
  );
  if (rows > rowsMax * count) return Math.max(best, count);
  return best * growthFactor <= count ? best : count;
}
