/**
 * The writer's side of a write. Each attempt has these steps:
 *
 * 1. Take a version, which is the attempt's ID. An update first reads the row, decides on the next
 *    value, and makes the version that it read the attempt's condition.
 * 2. Hand the attempt to the row's owner (`owners/`).
 * 3. If the attempt is left open, find out whether it took effect (`open-attempts.ts`).
 *
 * Invariant: a write makes another attempt only when the previous one can never take effect.
 */
import { Failure, isFailure, KeyedLocks } from '#common';
import {
  type AttemptOutcome,
  epochOf,
  noVersion,
  type Row,
  type RowAttempt,
  type RowKey,
  type RowOwnerService,
  sameVersion,
  type Version,
} from '#wire';
import { RemoteOwners } from '../owners/remote-owners.ts';
import { quorumFailure } from '../quorum.ts';
import { isMoved, rowMoved } from '../spread/moved-mark.ts';
import type {
  OpenAttempt,
  PutAtOptions,
  RowChange,
  RowLookup,
  RowValue,
  StoredRow,
  UpdateOptions,
  UpdateOutcome,
  WriteOptions,
  WriteOutcome,
} from '../tables.ts';
import { closeAttempt, type OpenAttemptParts, unknownOutcome } from './open-attempts.ts';
import {
  liveRow,
  nameOf,
  noBytes,
  uncopiedWriteOf,
  type WriteKey,
  withReserve,
  writeOf,
} from './row-key.ts';
import { contended } from './row-register.ts';

export interface RowWriterParts extends OpenAttemptParts {
  /** This process's owner of each row. */
  readonly owner: RowOwnerService;
  readonly read: (key: RowKey, body: boolean) => Promise<Row | undefined>;
}

/** What a write carries from one attempt to the next. */
interface Progress {
  epoch: number;
  /** The devices whose machines have failed this write as its owner. */
  readonly lostOwners: number[];
}

/** An attempt that has taken effect. */
interface Done extends Pick<WriteOutcome, 'version'> {
  readonly reply: AttemptOutcome;
}

export class RowWriter {
  private readonly parts: RowWriterParts;
  private readonly owners: RemoteOwners;
  /**
   * This client's updates of a row run one at a time, since all but one would lose at the owner.
   */
  private readonly updates: KeyedLocks;

  constructor(parts: RowWriterParts) {
    this.parts = parts;
    this.owners = new RemoteOwners(parts.core);
    this.updates = new KeyedLocks(parts.core.settings.updatesWaitingMax);
  }

  /** An unconditional write. An undefined `value` writes a tombstone. */
  async write(
    key: WriteKey,
    value: RowValue | undefined,
    options: WriteOptions = {},
  ): Promise<WriteOutcome> {
    const { core } = this.parts;
    const { allow, frees, resume } = options;
    const resumed = resume && (await this.resume(key, resume));
    if (resumed !== undefined) return { version: resumed, ...previousOf(resume) };
    const progress: Progress = { epoch: key.epoch ?? 0, lostOwners: [] };
    for (let attempt = 0; attempt < core.settings.writeAttemptsMax; attempt++) {
      // The first retry needs no backoff: the conflicting write has finished.
      if (attempt > 1) await core.backOff(attempt);
      if (this.owners.isTakenOver(key)) return this.writeAfterReading(key, value, options);
      const version = core.versions.next(key, progress.epoch);
      allow?.(version);
      const write = withReserve(uncopiedWriteOf(key, version, value), frees);
      const done = await this.attempt(attempt > 0 ? { ...write, hasLost: true } : write, progress);
      if (done !== undefined) return outcomeOf(write, done);
    }
    throw overtaken(key);
  }

  /**
   * An unconditional write by compare-and-set. It replaces only a version that was chosen, so it
   * notices a moved row, and never hides an attempt on a minority from that attempt's writer.
   */
  async writeAfterReading(
    key: WriteKey,
    value: RowValue | undefined,
    { allow, frees = false, resume }: WriteOptions = {},
  ): Promise<WriteOutcome> {
    let taken = resume?.version ?? noVersion;
    const change: RowChange = (_present, _deletedAs, version) => {
      allow?.(version);
      taken = version;
      return value ?? 'delete-again';
    };
    const resumed = resume && (await this.resume(key, resume));
    if (resumed !== undefined) return { version: resumed, ...previousOf(resume) };
    try {
      const { version = taken, previous } = await this.update(key, change, { frees });
      return { version, previous };
    } catch (error) {
      throw isFailure(error) && error.code === 'update-contended' ? overtaken(key, error) : error;
    }
  }

  update(key: WriteKey, change: RowChange, options: UpdateOptions): Promise<UpdateOutcome> {
    return this.updates.within(nameOf(key), () =>
      this.parts.core.epochs.within(() => this.updateSerially(key, change, options)),
    );
  }

  /** See `Tables.putAt`. A copy on a minority is harmless, as the version determines the value. */
  async writeAt(key: RowKey, value: RowValue | undefined, options: PutAtOptions): Promise<boolean> {
    options.allow?.();
    const write = withReserve(writeOf(key, options.version, value), options.frees);
    const { verdict, quorum } = await this.parts.register.accept(write);
    if (verdict === 'enough') return true;
    if (quorum.newestRefusal === undefined) throw quorumFailure('write', quorum.failures);
    return false;
  }

  private async updateSerially(
    key: WriteKey,
    change: RowChange,
    options: UpdateOptions,
  ): Promise<UpdateOutcome> {
    const { core, register, read } = this.parts;
    const { frees, resume } = options;
    const resumed = resume && (await this.resume(key, resume));
    if (resume !== undefined && resumed !== undefined)
      return {
        version: resume.deletes ? undefined : resumed,
        changed: true,
        ...previousOf(resume),
      };
    const progress: Progress = { epoch: key.epoch ?? 0, lostOwners: [] };
    let { seen, hasLost = false } = options;
    let expected: Version | undefined;
    for (let attempt = 0; attempt < core.settings.updateAttemptsMax; attempt++) {
      if (attempt > 1) await register.retrying(attempt);
      const row = seen === undefined ? await read(key, true) : rowOfLookup(key, seen);
      seen = undefined;
      if (isMoved(row)) throw rowMoved(key);
      const present = row?.version ?? noVersion;
      hasLost ||= expected !== undefined && !sameVersion(present, expected);
      expected = present;
      core.versions.observe(key, present);
      const version = core.versions.next(key, Math.max(progress.epoch, epochOf(present)));
      const previous = liveRow(row);
      const next = change(previous, row?.deleted === true ? present : undefined, version);
      if (next === 'keep' || (next === 'delete' && previous === undefined))
        return { version: previous?.version, changed: false, previous };
      const value = typeof next === 'string' ? undefined : next;
      const write = withReserve(uncopiedWriteOf(key, version, value), frees);
      const done = await this.attempt({ ...write, expected, hasLost }, progress, previous);
      if (done !== undefined) return { version: value && done.version, changed: true, previous };
    }
    throw contended(key);
  }

  /** Steps 2 and 3. Undefined if the attempt can never take effect. */
  private async attempt(
    attempt: RowAttempt,
    progress: Progress,
    previous?: StoredRow,
  ): Promise<Done | undefined> {
    const { core, owner } = this.parts;
    const { key, version, expected } = attempt;
    const { placement } = core;
    const startedMs = core.clock.monotonicMs();
    const remote = this.owners.find(key, progress.lostOwners);
    const reply = await (remote ? this.owners.send(remote, attempt) : owner.writeRow(attempt));
    if (remote !== undefined && 'isOwnerLost' in reply)
      progress.lostOwners.push(remote.replica.device);
    if (reply.outcome !== 'written' || reply.isPreviousUnknown === true) this.owners.noteRival(key);
    if (reply.outcome === 'refused') {
      core.versions.observe(key, reply.by);
      progress.epoch = Math.max(progress.epoch, epochOf(reply.by));
      return undefined;
    }
    if (reply.outcome !== 'open') return { version, reply };
    // Closing the attempt would take space from the reserve, which deletions need.
    if (reply.lacksSpace) throw unknownOutcome(key, 'Too many of its devices are full or down');
    const chosen = await closeAttempt(this.parts, key, {
      ...{
        partition: key.partition,
        version,
        placement,
        startedMs,
        acceptedBy: reply.acceptedBy,
        isClosed: false,
      },
      ...{ deletes: attempt.deleted, previous: expected === undefined ? 'unknown' : previous },
    });
    return chosen && { version: chosen, reply };
  }

  private async resume(key: RowKey, open: OpenAttempt): Promise<Version | undefined> {
    return open.isClosed ? undefined : closeAttempt(this.parts, key, open);
  }
}

function outcomeOf({ key, meta, bytes, body }: RowAttempt, { version, reply }: Done): WriteOutcome {
  if (reply.outcome === 'replaced') {
    const own = { sort: key.sort, version, meta, bytes, bodyLength: body.length };
    return { version, previous: own, isReplaced: true };
  }
  if (reply.outcome === 'written' && reply.isPreviousUnknown !== true)
    return { version, previous: liveRow(reply.previous) };
  return { version, previous: undefined, isPreviousUnknown: true };
}

function previousOf(open: OpenAttempt | undefined): Omit<WriteOutcome, 'version'> {
  const previous = open?.previous;
  return previous === 'unknown' ? { previous: undefined, isPreviousUnknown: true } : { previous };
}

function rowOfLookup({ sort }: RowKey, { row, deletedAs: version }: RowLookup): Row | undefined {
  if (row !== undefined) return { ...row, deleted: false };
  return version && { sort, version, deleted: true, meta: noBytes, bytes: 0, bodyLength: 0 };
}

/** An unconditional write has no condition that could fail, so it reports no conflict. */
export function overtaken({ table }: RowKey, cause?: unknown): Failure {
  const message = 'The write repeatedly conflicted with newer writes. Retry the request';
  return new Failure('unreachable', 'no-quorum', message, {
    facts: { what: 'write', table },
    cause,
  });
}
