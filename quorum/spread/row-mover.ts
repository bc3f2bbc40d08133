/**
 * Reads and writes rows while they move between shards (objects/shards/DESIGN.md).
 *
 * A row's value is the newer of its two copies, ignoring the moved marker. Reads check the old
 * shard first, so a moving row is never missed. Before a write to the new shard:
 *
 * 1. The old row is copied under its own version, which loses to anything newer. A crash here is
 *    harmless.
 * 2. The old row is marked by compare-and-set if it is unchanged. Otherwise the copy is repeated.
 *
 * A failed write on a minority can replace the marker, after the move has passed the row. A read
 * that finds an outdated copy therefore repeats the copy, or later reads would go back to it.
 */
import { Failure, isFailure, type KeyedLocks } from '#common';
import { type AcceptOutcome, compareVersions, type Row, type RowKey, type RowWrite } from '#wire';
import type { Core } from '../core.ts';
import { gather, skipSuspended } from '../gather.ts';
import { Quorum } from '../quorum.ts';
import { copyOf, nameOf, newestOf, payloadBytes, withReserve, writeOf } from '../rows/row-key.ts';
import type { RowReader } from '../rows/row-reader.ts';
import {
  type AcceptResult,
  checkSpace,
  countAccept,
  type RowRegister,
} from '../rows/row-register.ts';
import { overtaken, type RowWriter } from '../rows/row-writer.ts';
import type {
  OpenAttempt,
  RowChange,
  RowMoveStep,
  RowValue,
  UpdateOptions,
  UpdateOutcome,
  WriteOptions,
  WriteOutcome,
} from '../tables.ts';
import { isMoved, isOutdatedCopy, movedBallot } from './moved-mark.ts';

export interface RowMoverParts {
  readonly core: Core;
  readonly register: RowRegister;
  readonly reader: RowReader;
  readonly writer: RowWriter;
  readonly locks: KeyedLocks;
}

/** A row's keys in the old and the new shard. */
export interface MovingRowKeys {
  readonly from: RowKey;
  readonly to: RowKey;
  readonly step: RowMoveStep;
}

export class RowMover {
  private readonly parts: RowMoverParts;

  constructor(parts: RowMoverParts) {
    this.parts = parts;
  }

  async read(way: MovingRowKeys, body: boolean): Promise<Row | undefined> {
    const { from, to, step } = way;
    const { reader } = this.parts;
    const before = await reader.read(from, body);
    if (step === 'detect' && !isMoved(before)) return before;
    const now = await reader.read(to, body);
    if (!isOutdatedCopy(now, before)) return isMoved(before) ? now : newestOf([before, now]);
    const whole = body ? before : await reader.read(from, true);
    if (whole === undefined) return before;
    // A read waits for this copy, so it may use the reserve.
    const isCopied = isMoved(whole) || (await this.bring(way, whole, true));
    return isCopied ? reader.read(to, body) : before;
  }

  async write(
    way: MovingRowKeys,
    value: RowValue | undefined,
    options: WriteOptions | undefined,
  ): Promise<WriteOutcome> {
    // A row moves before it is deleted, so its copy is part of the deletion.
    const frees = value === undefined || options?.frees === true;
    const { writer } = this.parts;
    const written = await this.unlessMoved(way, options?.resume, () =>
      writer.writeAfterReading(way.from, value, { ...options, frees }),
    );
    if (written !== undefined) return written;
    await this.leave(way, frees).catch((error: unknown) => {
      throw isFailure(error, 'conflict') ? overtaken(way.from, error) : error;
    });
    return writer.write(way.to, value, options);
  }

  async update(
    way: MovingRowKeys,
    change: RowChange,
    options: UpdateOptions,
  ): Promise<UpdateOutcome> {
    const { writer } = this.parts;
    const done = await this.unlessMoved(way, options.resume, () =>
      writer.update(way.from, change, options),
    );
    if (done !== undefined) return done;
    await this.leave(way, options.frees === true);
    return writer.update(way.to, change, options);
  }

  /** Copies the old row and marks it. In the step `carry`, a missing row needs no marker. */
  async leave({ from, to, step }: MovingRowKeys, frees = false): Promise<void> {
    const { reader, register, locks, core } = this.parts;
    const isQuiet = step === 'carry';
    let row = await reader.read(from, true);
    if (isMoved(row) || (isQuiet && row === undefined)) return;
    if (isQuiet && row !== undefined && (await this.pass({ from, to, step }, row, frees))) return;
    await locks.within(nameOf(from), async () => {
      for (let attempt = 0; ; attempt++) {
        if (attempt > 0) {
          await core.backOff(Math.min(attempt, 6));
          row = await reader.read(from, true);
        }
        if (isMoved(row)) return;
        const isLast = attempt >= core.settings.updateAttemptsMax;
        if (row === undefined || (await this.bring({ from, to, step }, row, frees))) {
          if (await register.leave(from, row?.version, isLast)) return;
        } else if (isLast) throw copyRefused(to);
      }
    });
  }

  /** Moves a row that a scan of the old shard found. False if already moved, or a tombstone. */
  async carry(from: RowKey, to: RowKey, scanned: Row): Promise<boolean> {
    const row = scanned.bodyLength === 0 ? scanned : await this.parts.reader.read(from, true);
    if (row === undefined || isMoved(row)) return false;
    const way: MovingRowKeys = { from, to, step: 'carry' };
    if (!(await this.pass(way, row, false))) await this.leave(way);
    return !row.deleted;
  }

  /**
   * Once no process writes to the old shard, the marker needs no compare-and-set. It is only just
   * newer than the copied row, so it does not hide a later write that a handoff has yet to return.
   */
  private async pass(way: MovingRowKeys, row: Row, frees: boolean): Promise<boolean> {
    await this.bring(way, row, frees);
    const { verdict } = await this.accept(writeOf(way.from, movedBallot(row.version), undefined));
    return verdict === 'enough';
  }

  /**
   * In the step `detect`, runs `work` on the old shard. Undefined if the row has moved after all.
   */
  private async unlessMoved<T>(
    way: MovingRowKeys,
    resumed: OpenAttempt | undefined,
    work: () => Promise<T>,
  ): Promise<T | undefined> {
    // The old shard knows nothing of an attempt that has followed the marker.
    if (way.step !== 'detect' || resumed?.partition === way.to.partition) return undefined;
    try {
      return await work();
    } catch (error) {
      if (isFailure(error) && error.code === 'row-moved') return undefined;
      throw error;
    }
  }

  /**
   * True once a majority of the new shard holds the row or a newer version, as always in `carry`.
   */
  private async bring({ to, step }: MovingRowKeys, row: Row, frees: boolean): Promise<boolean> {
    const { verdict, quorum } = await this.accept(withReserve(copyOf(to, row, row.version), frees));
    if (verdict === 'enough') return true;
    // Checked before the read, which would complete a minority's copy from the devices' reserve.
    checkSpace(quorum);
    const there = await this.parts.reader.read(to, false);
    if (there !== undefined && compareVersions(there.version, row.version) >= 0) return true;
    // A promise blocks the copy. A new version would hide the writes that the old shard still gets.
    if (step !== 'carry') return false;
    // Keep the row's epoch if possible: a handoff may yet return a write to the old shard.
    await this.parts.register.renew({ ...to, epoch: 0 }, row, frees);
    return true;
  }

  private async accept(write: RowWrite): Promise<AcceptResult> {
    const primaries = this.parts.core.primariesOf(write.key.hash);
    const quorum = new Quorum<AcceptOutcome>(primaries.length);
    const sent = { ...write, copied: true };
    const verdict = await gather<AcceptOutcome>({
      quorum,
      ...skipSuspended(primaries, quorum),
      send: (replica) =>
        replica.call('row', payloadBytes(sent), (device) => device.acceptRow(sent)),
      sort: (replica, reply) => countAccept(quorum, replica, reply),
    });
    return { verdict, quorum };
  }
}

function copyRefused({ table }: RowKey): Failure {
  const message = 'The row cannot move to its new shard yet. Retry the request';
  return new Failure('busy', 'row-promised', message, { facts: { table } });
}
