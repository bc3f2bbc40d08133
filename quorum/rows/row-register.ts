/**
 * Each row is a CASPaxos register over its primaries. One attempt:
 *
 * 1. Take a ballot that is newer than every version this process has seen.
 * 2. Prepare: a majority promises to accept nothing older, and returns its rows. The newest is the
 *    current row.
 * 3. Decide. Even if nothing changes, or the change throws, the current row must first be on a
 *    majority, or a later read could see an older one. If it is not, it is accepted again under the
 *    ballot.
 * 4. Accept: the value is chosen when a majority accepts it under the ballot.
 *
 * An accept without a majority can still become visible: a reader may write it back, or another
 * ballot may adopt it.
 *
 * - If certainly no replica accepted it, a retry cannot apply the change twice.
 * - Otherwise it is *open* until a newer value is chosen, and the next prepare resolves it. If the
 *   newest row is ours, finish it. If it is older, decide again, and make even a refusal final with
 *   an accept that supersedes ours. That accept can stay open too, and counts as the older row that
 *   it holds. If the newest row is newer, it may be based on ours, so fail as `conflict`
 *   update-contended.
 * - The caller relies on the last result of its change. If an open attempt becomes visible after
 *   the change has decided again, the update also fails as update-contended.
 */
import { assert, Failure, isFailure } from '#common';
import {
  type AcceptOutcome,
  compareVersions,
  epochOf,
  inEpoch,
  type PrepareOutcome,
  type Row,
  type RowKey,
  type RowWrite,
  sameVersion,
  type Version,
} from '#wire';
import type { Core } from '../core.ts';
import { gather, skipSuspended } from '../gather.ts';
import { Quorum, quorumFailure, type Verdict } from '../quorum.ts';
import { isMoved, movedBallot, rewriteVersion, rowMoved } from '../spread/moved-mark.ts';
import type {
  OpenAttempt,
  RowChange,
  RowValue,
  UpdateOptions,
  UpdateOutcome,
  WriteAttempts,
} from '../tables.ts';
import { checkNotLate } from './held-references.ts';
import { InterruptedWrite, isRowFenced } from './row-fences.ts';
import {
  copyOf,
  liveRow,
  newestOf,
  payloadBytes,
  type WriteKey,
  withReserve,
  writeOf,
} from './row-key.ts';

interface RegisterUpdate extends Pick<UpdateOptions, 'resume' | 'onVersion'> {
  readonly frees?: boolean | undefined;
}

interface Promised {
  readonly ballot: Version;
  readonly present: Row | undefined;
  readonly settled: boolean;
  readonly frees: boolean;
}

/** The result of one attempt: an outcome, another open attempt, or neither, which means retry. */
interface Attempted {
  readonly outcome?: UpdateOutcome;
  readonly open?: OpenAttempt;
}

export interface AcceptResult {
  readonly verdict: Verdict;
  readonly quorum: Quorum<AcceptOutcome>;
}

export class RowRegister {
  private readonly core: Core;

  constructor(core: Core) {
    this.core = core;
  }

  async update(
    key: WriteKey,
    change: RowChange,
    { resume, frees = false, onVersion }: RegisterUpdate = {},
  ): Promise<UpdateOutcome> {
    const past = resume ?? { open: [], decisions: 0 };
    for (let attempt = 0; attempt < this.core.settings.updateAttemptsMax; attempt++) {
      if (attempt > 0) await this.retrying(attempt);
      onVersion?.();
      const epoch = Math.max(key.epoch ?? 0, ...past.open.map(({ ballot }) => epochOf(ballot)));
      const ballot = this.core.versions.next(key, epoch);
      const promised = await this.prepare(key, frees, ballot, past.unfenced).catch(
        (error: unknown) => {
          throw isRowFenced(error) && past.open.length > 0 ? new InterruptedWrite(past) : error;
        },
      );
      if (promised === undefined) continue;
      const attempted = await this.proceed(key, change, promised, past);
      if (attempted.outcome !== undefined) return attempted.outcome;
      if (attempted.open !== undefined) past.open.push(attempted.open);
    }
    throw contended('Too many concurrent changes to the row. Retry the request', key);
  }

  /** Gets the newest row onto a majority. A read waits for this, so it may use the reserve. */
  async settle(key: RowKey): Promise<Row | undefined> {
    for (let attempt = 0; attempt < this.core.settings.updateAttemptsMax; attempt++) {
      if (attempt > 0) await this.retrying(attempt);
      const promised = await this.prepare(key, true);
      if (promised === undefined) continue;
      const verdict = await this.stabilize(key, promised);
      if (verdict !== 'enough') continue;
      const { present, settled, ballot } = promised;
      if (present === undefined || settled) return present;
      return { ...present, version: rewriteVersion(present, ballot) };
    }
    // A reader set no condition, so it gets no conflict.
    const message = "No quorum agreed on the row's current value. Retry the request";
    throw new Failure('unreachable', 'no-quorum', message, {
      facts: { what: 'read', table: key.table },
    });
  }

  /**
   * Rewrites the newer of the current row and `held` under a new ballot. A replica whose promise
   * was never followed by an accept rejects copies of the row, but accepts this.
   */
  async renew(key: WriteKey, held: Row, frees = false): Promise<void> {
    for (let attempt = 0; attempt < this.core.settings.updateAttemptsMax; attempt++) {
      if (attempt > 0) await this.retrying(attempt);
      const ballot = this.core.versions.next(key, Math.max(key.epoch ?? 0, epochOf(held.version)));
      const promised = await this.prepare(key, frees, ballot);
      if (promised === undefined) continue;
      const newest = newestOf([promised.present, held]) ?? held;
      const rewritten = copyOf(key, newest, rewriteVersion(newest, promised.ballot));
      const { verdict, quorum } = await this.accept(rewritten, promised);
      if (verdict === 'enough') return;
      checkSpace(quorum);
    }
    throw contended('Too many concurrent changes to the row. Retry the request', key);
  }

  /**
   * Marks the row as moved if it still has the version `copied`. False if it has changed or the
   * outcome is unknown: the caller then reads again. The `last` attempt throws instead.
   */
  async leave(key: RowKey, copied: Version | undefined, last: boolean): Promise<boolean> {
    const promised = await this.prepare(
      key,
      false,
      movedBallot(this.core.versions.next(key, epochOf(copied))),
    );
    if (promised !== undefined) {
      const { present, ballot } = promised;
      if (isMoved(present)) return (await this.stabilize(key, promised)) === 'enough';
      if (
        sameVersion(present?.version, copied) &&
        (await this.accept(writeOf(key, ballot, undefined), promised)).verdict === 'enough'
      )
        return true;
    }
    if (last)
      throw contended('The row changes too often to be moved to another shard. Retry later', key);
    return false;
  }

  private retrying(attempt: number): Promise<void> {
    this.core.counters.contended.inc({ what: 'update' });
    return this.core.backOff(attempt);
  }

  private async proceed(
    key: RowKey,
    change: RowChange,
    promised: Promised,
    past: WriteAttempts,
  ): Promise<Attempted> {
    const { open } = past;
    const ours = open.find(({ ballot }) => sameVersion(ballot, promised.present?.version));
    if (ours?.decision !== undefined && ours.decision < past.decisions)
      throw contended(
        'An earlier attempt of the update may have taken effect. Read the current state before retrying',
        key,
      );
    if (ours !== undefined && ours.isRewrite !== true) return this.finish(key, promised, ours);
    if (ours === undefined && open.some(({ ballot }) => isNewer(promised.present?.version, ballot)))
      throw contended(
        'The outcome of the update is unknown. Read the current state before retrying',
        key,
      );

    past.decisions += 1;
    const present = liveRow(promised.present);
    const decided = isMoved(promised.present)
      ? { error: { thrown: rowMoved(key) } }
      : decide(change, promised.present, promised.ballot);
    if (decided.error === undefined && decided.value !== 'keep')
      return this.write(key, promised, decided.value, past);
    const supersedesOpen = open.length > 0;
    const verdict = supersedesOpen
      ? (await this.accept(rewriteOf(key, promised), promised)).verdict
      : await this.stabilize(key, promised);
    if (verdict === 'indeterminate' && supersedesOpen) {
      const ballot = rewriteVersion(promised.present, promised.ballot);
      return { open: { ballot, previous: present, isRewrite: true } };
    }
    if (verdict !== 'enough') return {};
    if (decided.error !== undefined) throw decided.error.thrown;
    const stamped = promised.settled && !supersedesOpen ? present?.version : promised.ballot;
    const version = present === undefined ? undefined : stamped;
    return { outcome: { version, changed: false, previous: present } };
  }

  private async write(
    key: RowKey,
    promised: Promised,
    value: RowValue | undefined,
    past: WriteAttempts,
  ): Promise<Attempted> {
    const { ballot } = promised;
    const previous = liveRow(promised.present);
    const { verdict, quorum } = await this.accept(writeOf(key, ballot, value), promised);
    if (verdict === 'enough') {
      const version = value === undefined ? undefined : ballot;
      return { outcome: { version, changed: true, previous } };
    }
    await checkNotLate(this.core, quorum.failures);
    if (quorum.isFull && past.open.length === 0) throw quorumFailure('update', quorum.failures);
    return verdict === 'refused' ? {} : { open: { ballot, previous, decision: past.decisions } };
  }

  /** The newest row is an open attempt of ours, which this gets chosen under the new ballot. */
  private async finish(key: RowKey, promised: Promised, ours: OpenAttempt): Promise<Attempted> {
    const { previous } = ours;
    const verdict = await this.stabilize(key, promised);
    if (verdict !== 'enough') return { open: { ...ours, ballot: promised.ballot } };
    const written = promised.settled ? promised.present?.version : promised.ballot;
    const version = promised.present?.deleted === true ? undefined : written;
    return { outcome: { version, changed: true, previous } };
  }

  private async prepare(
    key: RowKey,
    frees: boolean,
    ballot: Version = this.core.versions.next(key),
    deferred?: readonly number[],
  ): Promise<Promised | undefined> {
    const primaries = this.core.primariesOf(key.hash);
    const quorum = new Quorum<Row | undefined>(primaries.length);
    const verdict = await gather<PrepareOutcome>({
      quorum,
      ...skipSuspended(primaries, quorum, deferred),
      send: (replica) => replica.call('row', 0, (device) => device.prepareRow(key, ballot)),
      sort: (replica, reply) => {
        if (reply.outcome === 'promised') quorum.yes(replica.device, reply.row);
        else quorum.no(reply.by);
      },
    });
    if (quorum.newestRefusal !== undefined) this.core.versions.observe(key, quorum.newestRefusal);
    if (verdict === 'indeterminate') throw quorumFailure('update', quorum.failures);
    if (verdict !== 'enough') {
      // No timestamp can supersede a later epoch, so move to that epoch.
      const epoch = epochOf(quorum.newestRefusal);
      if (epoch <= epochOf(ballot)) return undefined;
      const { timeUs } = this.core.versions.next(key);
      return this.prepare(key, frees, inEpoch({ ...ballot, timeUs }, epoch), deferred);
    }
    const rows = quorum.answers.map(({ value }) => value);
    const present = newestOf(rows);
    const holders = rows.filter((row) => sameVersion(row?.version, present?.version)).length;
    return { ballot, present, settled: holders >= quorum.thresholds.majority, frees };
  }

  private async stabilize(key: RowKey, promised: Promised): Promise<Verdict> {
    const { present, settled } = promised;
    if (present === undefined || settled) return 'enough';
    return (await this.accept(rewriteOf(key, promised), promised)).verdict;
  }

  private async accept(row: RowWrite, { ballot, frees }: Promised): Promise<AcceptResult> {
    // Invariant: a value is accepted only under the ballot that a quorum has promised.
    assert(row.version.timeUs === ballot.timeUs, 'an accept carries its prepared ballot');

    const write = withReserve(row, frees);
    const primaries = this.core.primariesOf(write.key.hash);
    const quorum = new Quorum<AcceptOutcome>(primaries.length, { patient: true });
    const bytes = payloadBytes(write);
    const verdict = await gather<AcceptOutcome>({
      quorum,
      ...skipSuspended(primaries, quorum),
      send: (replica) => replica.call('row', bytes, (device) => device.acceptRow(write)),
      sort: (replica, reply) => {
        if (write.key.fence !== undefined) checkNotRefilling(reply);
        countAccept(quorum, replica, reply);
      },
    });
    if (quorum.newestRefusal !== undefined)
      this.core.versions.observe(write.key, quorum.newestRefusal);
    return { verdict, quorum };
  }
}

/** Throws if an accept failed for lack of space, which a retry would not resolve. */
export function checkSpace({ failures, thresholds, newestRefusal }: Quorum<AcceptOutcome>): void {
  const full = failures.filter(({ error }) => isFailure(error) && error.code === 'device-full');
  if (full.length >= thresholds.blocking) throw quorumFailure('write', full);
  if (full.length > 0 && newestRefusal === undefined) throw quorumFailure('write', failures);
}

/** A device that is being refilled has lost its rows and fences, so its accept does not count. */
export function checkNotRefilling(reply: AcceptOutcome): void {
  if (reply.outcome !== 'ok' || reply.refilling !== true) return;
  const message = 'The device is being refilled and does not count towards a quorum yet';
  // The code is a released name. It means that the device accepted a write which it cannot read
  // yet.
  throw new Failure('unreachable', 'taken-unseen', message);
}

export function countAccept(
  quorum: Quorum<AcceptOutcome>,
  replica: { readonly device: number },
  reply: AcceptOutcome,
): void {
  if (reply.outcome === 'ok') quorum.yes(replica.device, reply);
  else quorum.no(reply.by);
}

export type Decision =
  | { readonly value: RowValue | undefined | 'keep'; readonly error?: never }
  | { readonly error: { readonly thrown: unknown }; readonly value?: never };

/** Runs a change and captures its exception, which is thrown only once the row is settled. */
export function decide(change: RowChange, row: Row | undefined, ballot?: Version): Decision {
  const present = liveRow(row);
  try {
    const decided = change(present, present === undefined ? row?.version : undefined, ballot);
    if (decided === 'delete-again') return { value: undefined };
    if (decided !== 'delete') return { value: decided };
    return { value: present === undefined ? 'keep' : undefined };
  } catch (thrown) {
    return { error: { thrown } };
  }
}

/** The current row, or a tombstone if there is none, under the new ballot. */
function rewriteOf(key: RowKey, { present, ballot }: Promised): RowWrite {
  if (present === undefined) return writeOf(key, ballot, undefined);
  return copyOf(key, present, rewriteVersion(present, ballot));
}

function isNewer(version: Version | undefined, than: Version): boolean {
  return version !== undefined && compareVersions(version, than) > 0;
}

function contended(why: string, key: RowKey): Failure {
  return new Failure('conflict', 'update-contended', why, { facts: { table: key.table } });
}
