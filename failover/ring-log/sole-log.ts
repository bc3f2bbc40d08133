/**
 * The database log of a single machine: the second copy of its database. The file is authoritative:
 * a commit that cannot be logged succeeds, since repairing the storage needs the control plane. A
 * new snapshot then replaces the log. A start rebuilds a file that is missing or damaged.
 */
import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { isFailure, startJob } from '#common';
import type { CommitLog, Exclusively, LoggedStatement } from '#core/state';
import { LogRows } from './log-rows.ts';
import { RingLog } from './ring-log.ts';
import { encodeEntry, type SqliteLogParts, sqliteCopy } from './sqlite-log.ts';

export type SoleLogParts = Omit<SqliteLogParts, 'term'>;

/**
 * The position of a file that has commits which the log lacks. This position sorts after every
 * other position.
 */
const unlogged = 'unlogged';
const everyMs = 2_000;
/** On full storage, each snapshot briefly uses up the devices' reserve. */
const fullPauseMs = 120_000;

export class SoleLog implements CommitLog {
  private readonly parts: SoleLogParts;
  private readonly rows: LogRows;
  private ringLog: RingLog | undefined;
  private exclusively: Exclusively = (work) => work();
  /** A new file gets its table for the position with the first snapshot. */
  private hasPosition = false;
  private notBeforeMs = 0;
  private cause: string | undefined;

  private constructor(parts: SoleLogParts) {
    this.parts = parts;
    this.rows = new LogRows(parts);
  }

  /**
   * Call this before the file is opened. Fails rather than let an empty database replace the log.
   */
  static async open(parts: SoleLogParts): Promise<SoleLog> {
    const log = new SoleLog(parts);
    fs.mkdirSync(dirname(parts.path), { recursive: true, mode: 0o700 });
    // SQLite silently drops the commits behind a damaged part of its write-ahead log.
    const hasCrashed = fs.existsSync(`${parts.path}-wal`) && !parts.isRestored;
    const isEmpty = !fs.statSync(parts.path, { throwIfNoEntry: false })?.size;
    const position = isEmpty ? undefined : await sqliteCopy(parts).position();
    log.hasPosition = position !== undefined;
    if (position !== undefined) await log.attempt(() => log.attach(position, { hasCrashed }));
    else if ((await log.rows.findHead())?.snapshot !== undefined) await log.attach(undefined);
    await log.attempt(() => log.markRun());
    return log;
  }

  get isCurrent(): boolean {
    return this.ringLog !== undefined;
  }

  problems(): string[] {
    if (this.isCurrent || this.cause === undefined) return [];
    return [
      `the second copy of the database lacks the latest changes, and gets them once the storage accepts writes. The cause was: ${this.cause}`,
    ];
  }

  /** Call this once the database has its tables. */
  async start(opened: AsyncDisposableStack): Promise<void> {
    const { clock, log, observers } = this.parts;
    await this.resume();
    const step = async () => {
      await this.resume();
      const { ringLog } = this;
      if (ringLog?.needsCompaction === true) await this.attempt(() => ringLog.compact());
      return 'idle' as const;
    };
    const pace = { restRatio: 1, idleMs: everyMs, isPoll: true };
    const job = startJob({ name: 'database-snapshot', step }, { clock, log, observers, ...pace });
    opened.defer(() => job.stop());
  }

  bind(exclusively: Exclusively): void {
    this.exclusively = exclusively;
  }

  nextPosition(): string | undefined {
    return this.ringLog?.nextPosition() ?? (this.hasPosition ? unlogged : undefined);
  }

  async append(position: string, statements: readonly LoggedStatement[]): Promise<void> {
    try {
      await this.ringLog?.append(position, encodeEntry(statements));
    } catch (error) {
      this.ringLog = undefined;
      this.note(error);
    }
  }

  committed(position: string): void {
    this.ringLog?.committed(position);
  }

  private async resume(): Promise<void> {
    if (this.isCurrent) return;
    await this.attempt(async () => {
      // Writers do not wait for storage that is still away.
      await this.rows.findHead();
      await this.exclusively(() => this.attach(unlogged));
    });
  }

  /** Without a position, the file is rebuilt. A file of an earlier run was put there on purpose. */
  private async attach(position: string | undefined, { hasCrashed = false } = {}): Promise<void> {
    const head = await this.rows.findHead();
    const copy = { ...sqliteCopy(this.parts), position: async () => position };
    const runOf = (one = '') => one.slice(0, one.lastIndexOf('.'));
    const isOfLastRun = position === '' || runOf(position) === runOf(head?.last);
    const isRestored = position !== head?.last && !(hasCrashed && isOfLastRun);
    this.ringLog = await RingLog.open(this.rows, copy, { term: head?.term ?? 0, isRestored });
    this.hasPosition = true;
  }

  /** Gives the closed file a position of this run, which outlasts its write-ahead log. */
  private async markRun(): Promise<void> {
    const position = this.ringLog?.nextPosition();
    if (position === undefined) return;
    await this.append(position, []);
    await sqliteCopy(this.parts).setPosition(position);
    this.committed(position);
  }

  private async attempt(work: () => Promise<void>): Promise<void> {
    if (this.parts.clock.monotonicMs() < this.notBeforeMs) return;
    await work().catch((error: unknown) => this.note(error));
  }

  private note(error: unknown): void {
    if (!isFailure(error) || error.kind === 'bug') throw error;
    const { clock, log } = this.parts;
    if (error.code === 'device-full') this.notBeforeMs = clock.monotonicMs() + fullPauseMs;
    if (error.sentence !== this.cause)
      log.warn({ err: error }, 'could not update the second copy of the database; retrying');
    this.cause = error.sentence;
  }
}
