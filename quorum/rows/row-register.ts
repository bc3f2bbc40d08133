/**
 * Each row is a CASPaxos register over its primaries. A round has two steps:
 *
 * 1. Prepare: a majority promises to accept nothing older than the ballot, and returns its rows.
 *    The newest is the current row.
 * 2. Accept: a value is *chosen* when a majority accepts it under the ballot.
 *
 * This file has the two steps, and the rounds that store no new value. Such a round *rewrites* the
 * current row under its ballot, and names the row's former version as the source, so that the row's
 * writer still recognizes it. `owners/run-attempt.ts` has the rounds that store a new value.
 */
import { assert, Failure, isFailure, isLent } from '#common';
import {
  type AcceptOutcome,
  compareVersions,
  type DeviceService,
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
import { isMoved, movedBallot, rewriteVersion } from '../spread/moved-mark.ts';
import { BodyReaders } from './body-readers.ts';
import { copyOf, newestOf, payloadBytes, type WriteKey, withReserve, writeOf } from './row-key.ts';

export interface Promised {
  readonly ballot: Version;
  readonly present: Row | undefined;
  /** A majority has `present`. */
  readonly settled: boolean;
}

export interface AcceptResult {
  readonly verdict: Verdict;
  /** Replies that arrive after the verdict are still counted. */
  readonly quorum: Quorum<AcceptOutcome>;
}

export class RowRegister {
  private readonly core: Core;

  constructor(core: Core) {
    this.core = core;
  }

  /** Gets the newest row onto a majority. A read that waits for this may use the reserve. */
  async settle(key: RowKey, frees = true): Promise<Row | undefined> {
    for (let attempt = 0; attempt < this.core.settings.updateAttemptsMax; attempt++) {
      if (attempt > 0) await this.retrying(attempt);
      const promised = await this.prepareNext(key);
      if (promised === undefined) continue;
      const { present, settled, ballot } = promised;
      if (present === undefined || settled) return present;
      const { verdict, quorum } = await this.rewrite(key, promised, frees);
      if (verdict === 'enough') return { ...present, version: rewriteVersion(present, ballot) };
      if (!frees) checkSpace(quorum);
    }
    // A reader set no condition, so it gets no conflict.
    const message = "No quorum agreed on the row's current value. Retry the request";
    throw new Failure('unreachable', 'no-quorum', message, {
      facts: { what: 'read', table: key.table },
    });
  }

  /**
   * One round that gets a version chosen which is not older than `version`, and returns it.
   * Undefined if the round has lost. The `deferred` devices take part only if the others fail.
   */
  async reach(
    key: RowKey,
    version: Version,
    deferred?: readonly number[],
  ): Promise<Version | undefined> {
    this.core.versions.observe(key, version);
    const promised = await this.prepareNext(key, epochOf(version), deferred);
    if (promised === undefined) return undefined;
    const { present, settled, ballot } = promised;
    if (present !== undefined && settled && compareVersions(present.version, version) >= 0)
      return present.version;
    const { verdict, quorum } = await this.rewrite(key, promised, true);
    if (verdict === 'enough') return rewriteVersion(present, ballot);
    checkSpace(quorum);
    return undefined;
  }

  /**
   * Rewrites the newer of the current row and `held` under a new ballot. A replica whose promise
   * was never followed by an accept rejects copies of the row, but accepts this.
   */
  async renew(key: WriteKey, held: Row, frees = false): Promise<void> {
    for (let attempt = 0; attempt < this.core.settings.updateAttemptsMax; attempt++) {
      if (attempt > 0) await this.retrying(attempt);
      const promised = await this.prepareNext(key, Math.max(key.epoch ?? 0, epochOf(held.version)));
      if (promised === undefined) continue;
      const present = newestOf([promised.present, held]);
      const { verdict, quorum } = await this.rewrite(key, { ...promised, present }, frees);
      if (verdict === 'enough') return;
      checkSpace(quorum);
    }
    throw contended(key);
  }

  /**
   * Marks the row as moved if it still has the version `copied`. False if it has changed or the
   * outcome is unknown: the caller then reads again. The `last` attempt throws instead.
   */
  async leave(key: RowKey, copied: Version | undefined, last: boolean): Promise<boolean> {
    const marker = movedBallot(this.core.versions.next(key, epochOf(copied)));
    const promised = await this.prepareInAnyEpoch(key, marker);
    if (promised !== undefined) {
      const { present, ballot, settled } = promised;
      if (isMoved(present))
        return settled || (await this.rewrite(key, promised, false)).verdict === 'enough';
      if (sameVersion(present?.version, copied)) {
        const marked = await this.acceptPrepared(writeOf(key, ballot, undefined), promised);
        if (marked.verdict === 'enough') return true;
      }
    }
    if (last)
      throw contended(key, 'The row changes too often to be moved to another shard. Retry later');
    return false;
  }

  retrying(attempt: number): Promise<void> {
    return this.core.backOff(attempt);
  }

  /** Step 1. A rejection names the newer version. */
  async prepare(
    key: RowKey,
    ballot: Version,
    deferred?: readonly number[],
  ): Promise<Promised | { readonly by: Version }> {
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
    const by = quorum.newestRefusal;
    if (by !== undefined) this.core.versions.observe(key, by);
    if (verdict === 'refused' && by !== undefined) return { by };
    if (verdict !== 'enough') throw quorumFailure('update', quorum.failures);
    const rows = quorum.answers.map(({ value }) => value);
    const present = newestOf(rows);
    const holders = rows.filter((row) => sameVersion(row?.version, present?.version)).length;
    return { ballot, present, settled: holders >= quorum.thresholds.majority };
  }

  /** Step 2. */
  acceptPrepared(write: RowWrite, { ballot }: Promised): Promise<AcceptResult> {
    // Invariant: a value is accepted only under the ballot that a quorum has promised.
    assert(write.version.timeUs === ballot.timeUs, 'an accept carries its prepared ballot');
    return this.accept(write, { isPrepared: true });
  }

  /**
   * Sends a row to all primaries. A device that is being refilled may have lost a newer row or a
   * fence, so it counts only for a prepared write without a fence. `onCall` gets each call.
   */
  async accept(
    write: RowWrite,
    how: { readonly isPrepared?: boolean; onCall?(call: Promise<unknown>): void } = {},
  ): Promise<AcceptResult> {
    const { key } = write;
    const bytes = payloadBytes(write);
    const primaries = this.core.primariesOf(key.hash);
    const quorum = new Quorum<AcceptOutcome>(primaries.length, { patient: true });
    const { replicas, spare } = skipSuspended(primaries, quorum);
    const readers = isLent(write.body) ? new BodyReaders(write.body) : undefined;
    const accept = (device: DeviceService) => {
      const call = device.acceptRow(write);
      return readers === undefined ? call : readers.track(call);
    };
    const verdict = await gather<AcceptOutcome>({
      quorum,
      replicas,
      spare,
      onLastSent: readers?.end,
      send: (replica) => {
        const call = replica.call('row', bytes, accept);
        how.onCall?.(call);
        return call;
      },
      sort: (replica, reply) => {
        if (how.isPrepared !== true || key.fence !== undefined) checkNotRefilling(reply);
        countAccept(quorum, replica, reply);
      },
    });
    if (quorum.newestRefusal !== undefined) this.core.versions.observe(key, quorum.newestRefusal);
    return { verdict, quorum };
  }

  private prepareNext(key: RowKey, epoch = 0, deferred?: readonly number[]) {
    return this.prepareInAnyEpoch(key, this.core.versions.next(key, epoch), deferred);
  }

  /**
   * No timestamp can supersede a later epoch, so a rejection by a later epoch moves the ballot
   * there.
   */
  private async prepareInAnyEpoch(
    key: RowKey,
    ballot: Version,
    deferred?: readonly number[],
  ): Promise<Promised | undefined> {
    const reply = await this.prepare(key, ballot, deferred);
    if (!('by' in reply)) return reply;
    const epoch = epochOf(reply.by);
    if (epoch <= epochOf(ballot)) return undefined;
    const { timeUs } = this.core.versions.next(key);
    return this.prepareInAnyEpoch(key, inEpoch({ ...ballot, timeUs }, epoch), deferred);
  }

  /** Accepts the current row, or a tombstone if there is none, under the ballot. */
  private rewrite(key: RowKey, promised: Promised, frees: boolean): Promise<AcceptResult> {
    const { present, ballot } = promised;
    const write =
      present === undefined
        ? writeOf(key, ballot, undefined)
        : { ...copyOf(key, present, rewriteVersion(present, ballot)), source: present.version };
    return this.acceptPrepared(withReserve(write, frees), promised);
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

/** The row's value was not changed. */
export function contended(
  { table }: RowKey,
  message = 'Too many concurrent changes to the row. Retry the request',
): Failure {
  return new Failure('conflict', 'update-contended', message, { facts: { table } });
}
