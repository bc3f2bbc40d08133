/**
 * A row's owner: it runs the row's attempts one at a time, so that they do not compete on the
 * replicas. It keeps no state for a row that is idle, and nothing here is needed for safety.
 *
 * - Of the unconditional values that wait together, only the newest is stored. The others count as
 *   written just before it, since all of them began before it was sent.
 * - An attempt that the last write has outdated is refused without a call to a device.
 * - A writer that loses twice has the row reserved for its next attempt. Otherwise a distant writer
 *   could lose against a near writer for ever.
 */
import { Failure, InFlightMap, isFailure, type Timer } from '#common';
import {
  type AttemptOutcome,
  compareVersions,
  epochOf,
  type RowAttempt,
  type RowOwnerService,
  type Version,
} from '#wire';
import { isReply } from '../replica.ts';
import { nameOf } from '../rows/row-key.ts';
import { type AttemptParts, runAttempt } from './run-attempt.ts';

interface Waiting extends Omit<PromiseWithResolvers<AttemptOutcome>, 'promise'> {
  readonly attempt: RowAttempt;
}

interface BusyRow {
  readonly name: string;
  waiting: Waiting[];
  isRunning: boolean;
  /** The version of the last attempt that was written. */
  last: Version | undefined;
  reserved: { readonly coordinator: number; readonly timer: Timer } | undefined;
}

const replaced: AttemptOutcome = { outcome: 'replaced' };

export class RowOwner implements RowOwnerService {
  private readonly parts: AttemptParts;
  private readonly rows = new InFlightMap<string, BusyRow>();

  constructor(parts: AttemptParts) {
    this.parts = parts;
  }

  writeRow(attempt: RowAttempt): Promise<AttemptOutcome> {
    const row = this.busyRow(nameOf(attempt.key));
    if (row.waiting.length >= this.parts.core.settings.updatesWaitingMax)
      return Promise.reject(tooManyWaiting(attempt));
    return new Promise((resolve, reject) => {
      const waiting = { attempt, resolve, reject };
      if (row.reserved?.coordinator === attempt.version.coordinator) {
        row.reserved.timer.cancel();
        row.reserved = undefined;
        row.waiting.unshift(waiting);
      } else row.waiting.push(waiting);
      this.advance(row);
    });
  }

  private busyRow(name: string): BusyRow {
    let row = this.rows.get(name);
    if (row === undefined) {
      row = { name, waiting: [], isRunning: false, last: undefined, reserved: undefined };
      this.rows.set(name, row);
    }
    return row;
  }

  private advance(row: BusyRow): void {
    while (!row.isRunning && row.reserved === undefined) {
      const group = takeGroup(row);
      const [first] = group;
      if (first === undefined) {
        this.rows.delete(row.name);
        return;
      }
      if (row.last !== undefined && isOutdated(first.attempt, row.last))
        this.finish(row, group, { outcome: 'refused', by: row.last });
      else this.run(row, first, group);
    }
  }

  private run(row: BusyRow, first: Waiting, group: readonly Waiting[]): void {
    row.isRunning = true;
    this.parts.core.epochs
      .within(() => runAttempt(this.parts, first.attempt))
      .then(
        (outcome) => {
          row.isRunning = false;
          this.finish(row, group, outcome);
          this.advance(row);
        },
        (error: unknown) => {
          row.isRunning = false;
          first.reject(error);
          row.waiting.unshift(...group.slice(1));
          // The other attempts would wait for the same devices, one after another.
          if (isWithoutQuorum(error)) for (const { reject } of row.waiting.splice(0)) reject(error);
          this.advance(row);
        },
      );
  }

  /** `outcome` is that of the group's first attempt. */
  private finish(row: BusyRow, group: readonly Waiting[], outcome: AttemptOutcome): void {
    const [first, ...others] = group;
    if (first === undefined) return;
    first.resolve(outcome);
    if (outcome.outcome === 'written') {
      row.last = first.attempt.version;
      for (const other of others) other.resolve(replaced);
      return;
    }
    row.waiting.unshift(...others);
    if (outcome.outcome === 'refused' && first.attempt.hasLost === true)
      this.reserve(row, first.attempt.version.coordinator);
  }

  private reserve(row: BusyRow, coordinator: number): void {
    const { clock, settings } = this.parts.core;
    const timer = clock.after(settings.stragglerWaitMs / 4, () => {
      row.reserved = undefined;
      this.advance(row);
    });
    row.reserved = { coordinator, timer };
  }
}

/** Removes the next attempt to run, followed by the attempts that it would replace. */
function takeGroup(row: BusyRow): Waiting[] {
  const next = row.waiting.shift();
  if (next === undefined) return [];
  if (row.waiting.length === 0 || !isPlainValue(next.attempt)) return [next];
  const isAlike = ({ attempt }: Waiting) =>
    isPlainValue(attempt) &&
    epochOf(attempt.version) === epochOf(next.attempt.version) &&
    attempt.key.fence?.epoch === next.attempt.key.fence?.epoch;
  const group = [next, ...row.waiting.filter(isAlike)];
  row.waiting = row.waiting.filter((one) => !isAlike(one));
  return group.sort((one, other) => compareVersions(other.attempt.version, one.attempt.version));
}

/** A deletion must say whether the row existed, so it runs alone. */
const isPlainValue = ({ expected, deleted }: RowAttempt): boolean =>
  expected === undefined && !deleted;

const isOutdated = ({ version, expected = version }: RowAttempt, last: Version): boolean =>
  compareVersions(expected, last) < 0;

/** A device that has replied with a refusal may accept another kind of write. */
const isWithoutQuorum = (error: unknown): boolean =>
  isFailure(error) && error.cause instanceof AggregateError && !error.cause.errors.some(isReply);

function tooManyWaiting({ key }: RowAttempt): Failure {
  const message = 'Too many writes of one row are waiting. Retry later';
  return new Failure('busy', 'too-many-waiting', message, { facts: { table: key.table } });
}
