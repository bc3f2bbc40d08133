import { Failure, isFailure, type RoundProgress } from '#common';
import { objectTable, versionTable } from '../rows/tables.ts';
import { decodeShardRow, partitionsOf, type ShardRow, shardMapRef } from './shard-map.ts';
import type { MoverParts, ShardMover } from './shard-mover.ts';

interface Parts extends Pick<MoverParts, 'tables' | 'clock' | 'log'> {
  readonly mover: ShardMover;
}

interface Move {
  rowsMoved: number;
  /** Moved and remaining rows, as counted when this process first worked on the move. */
  rowsTotal?: number;
  pause?: { readonly untilMs: number; readonly error: Failure } | undefined;
}

export const fullDevices = 'the devices are full';
const pauseMs = 15_000;
/**
 * With more shard maps, the full listing is made less often, and a step reads only the moving maps.
 */
const listedEachStepMax = 200;
const listedMapMs = 5;

export class RunningMoves {
  private readonly parts: Parts;
  private readonly moves = new Map<string, Move>();
  private nextListingMs = 0;

  constructor(parts: Parts) {
    this.parts = parts;
  }

  get count(): number {
    return this.moves.size;
  }

  /** The reason why a move is paused, if any. */
  get pause(): Failure | undefined {
    return [...this.moves.values()].find(({ pause }) => pause !== undefined)?.pause?.error;
  }

  isPaused(id: string): boolean {
    return this.moves.get(id)?.pause !== undefined;
  }

  add(id: string): void {
    if (!this.moves.has(id)) this.moves.set(id, { rowsMoved: 0 });
  }

  progress(): RoundProgress | undefined {
    const moves = [...this.moves.values()];
    if (moves.length === 0) return undefined;
    return {
      done: moves.reduce((sum, { rowsMoved }) => sum + rowsMoved, 0),
      total: moves.reduce((sum, { rowsTotal = 0 }) => sum + rowsTotal, 0) || undefined,
      unit: 'rows',
      pausedBecause: this.pause && fullDevices,
    };
  }

  /** Reads the maps of moving containers. `all` finds moves that other processes requested. */
  async read(all: () => AsyncIterable<ShardRow>): Promise<readonly ShardRow[]> {
    const { clock } = this.parts;
    const isListing = clock.monotonicMs() >= this.nextListingMs;
    const known = [...this.moves.keys()];
    const rows: ShardRow[] = [];
    let maps = 0;
    for await (const row of isListing ? all() : this.rowsOf(known)) {
      maps += 1;
      if (row.map.move !== undefined || row.map.wanted !== undefined) rows.push(row);
    }
    if (isListing && maps > listedEachStepMax)
      this.nextListingMs = clock.monotonicMs() + maps * listedMapMs;
    const moving = new Set(rows.map(({ id }) => id));
    for (const id of known) if (!moving.has(id)) this.moves.delete(id);
    for (const id of moving) this.add(id);
    return rows;
  }

  /** True if more work is ready. */
  async advance(row: ShardRow, signal: AbortSignal): Promise<boolean> {
    const { clock, log, mover } = this.parts;
    const move = this.moves.get(row.id);
    if (move === undefined) return false;
    move.rowsMoved = row.map.move?.rowsMoved ?? 0;
    if (move.pause !== undefined && clock.monotonicMs() < move.pause.untilMs) {
      mover.skip(row.id);
      return false;
    }
    const wasPaused = move.pause !== undefined;
    move.pause = undefined;
    try {
      if (row.map.move?.step === 'carry')
        move.rowsTotal ??= move.rowsMoved + (await this.rowsLeft(row));
      return await mover.advance(row, signal);
    } catch (cause) {
      if (!isFailure(cause) || cause.code !== 'device-full') throw cause;
      const message = `Resharding of container ${row.name} is paused because ${fullDevices}. Delete data or add a disk, and it resumes by itself`;
      if (!wasPaused) log.warn({ account: row.account, container: row.name }, message);
      const error = new Failure('busy', 'device-full', message, { cause });
      move.pause = { untilMs: clock.monotonicMs() + pauseMs, error };
      return false;
    }
  }

  private async *rowsOf(ids: readonly string[]): AsyncIterable<ShardRow> {
    for (const id of ids) {
      const row = await this.parts.tables.get(shardMapRef(id));
      if (row !== undefined) yield decodeShardRow(row);
    }
  }

  private async rowsLeft({ id, map }: ShardRow): Promise<number> {
    const counts = [objectTable, versionTable].flatMap((table) =>
      partitionsOf(id, map.now).map((partition) => this.parts.tables.totals(table, partition)),
    );
    return (await Promise.all(counts)).reduce((sum, { rows }) => sum + rows, 0);
  }
}
