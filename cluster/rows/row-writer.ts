/**
 * Plain writes: whatever is there, this comes after it. An accept without a prepare, one trip to all primaries.
 *
 * 1. Take a version and send the row to every primary; acknowledged as soon as a majority has it on disk.
 *    In `strict` mode a device that is being refilled takes the row too, but has no say in what came before it: others must be a majority.
 * 2. No replica took it, because of something newer: take a version newer than what they named, and again.
 * 3. Some refused, but a minority took it or may have: it may come to light, so writing it again could make it take effect
 *    twice, around somebody else's write. The row's register finds out and finishes it.
 * 4. In `available` mode that is not worth a ballot: the newest version wins in the end.
 * 5. A majority out of reach: in `available` mode handoffs have been asked already, each for a primary that failed.
 * 6. Fenced, but a minority took it or may have: the caller resumes it under the new fence, as in step 3.
 */
import { assert, Failure, isFailure, isLent } from '#common';
import { type AcceptOutcome, type DeviceService, epochOf, type RowKey, type RowWrite } from '#wire';
import type { Core } from '../core.ts';
import { awakeFirst, gather } from '../gather.ts';
import { deviceSuspended, handoffSpare } from '../handoff.ts';
import { Quorum, quorumFailure } from '../quorum.ts';
import type {
  OpenAttempt,
  PutAt,
  RowChange,
  RowValue,
  StoredRow,
  WriteAttempts,
  WriteMode,
  WriteOptions,
  WriteOutcome,
} from '../tables.ts';
import { BodyReaders } from './body-readers.ts';
import { InterruptedWrite } from './row-fences.ts';
import {
  freeing,
  liveRow,
  newestOf,
  payloadBytes,
  uncopiedWriteOf,
  type WriteKey,
  writeOf,
} from './row-key.ts';
import { checkNotRefilling, type RowRegister, type Sent, sortAccept } from './row-register.ts';

export class RowWriter {
  private readonly core: Core;
  private readonly register: RowRegister;

  constructor(core: Core, register: RowRegister) {
    this.core = core;
    this.register = register;
  }

  /** `value` undefined leaves a tombstone. */
  async write(
    key: WriteKey,
    value: RowValue | undefined,
    { mode = 'strict', allow, frees = false, resume }: WriteOptions = {},
  ): Promise<WriteOutcome> {
    if (resume !== undefined)
      return this.resolveOpen(key, allowed(value, allow), { resume, frees });
    const open: OpenAttempt[] = [];
    let epoch = key.epoch ?? 0;
    for (let attempt = 0; attempt < this.core.settings.writeAttemptsMax; attempt++) {
      // The first retry needs no backoff: the conflicting write has finished.
      if (attempt > 1) await this.core.rest(attempt);
      // Invariant: a strict write is retried only if no replica can have accepted it.
      assert(mode !== 'strict' || open.length === 0, 'no earlier attempt is open');
      const version = this.core.versions.next(epoch);
      try {
        allow?.(version);
      } catch (error) {
        if (open.length === 0) throw error;
        // A refusal says that nothing has changed, so what was sent is finished or buried first.
        return this.resolveOpen(key, allowed(value, allow), {
          resume: { open, decisions: 0 },
          frees,
        });
      }
      const write = freeing(uncopiedWriteOf(key, version, value), frees);
      const { verdict, quorum } = await this.send(write, mode);
      const previous = replacedBy(quorum);
      if (verdict === 'enough')
        return mode === 'available' && this.isFenceUnchecked(key, quorum)
          ? { version, previous, isFenceUnchecked: true }
          : { version, previous };
      if (verdict === 'hopeless') open.push({ ballot: version, previous });
      if (quorum.isFenced && open.length > 0) {
        const unfenced = quorum.answers.map(({ device }) => device);
        throw new InterruptedWrite({ open, decisions: 0, unfenced });
      }
      if (quorum.isFenced || quorum.newestRefusal === undefined)
        throw quorumFailure('write', quorum.failures);
      this.core.counters.contended.inc({ what: 'write' });
      if (verdict === 'hopeless' && mode === 'strict')
        return this.resolveOpen(key, allowed(value, allow), {
          resume: { open, decisions: 0 },
          frees,
        });
      epoch = Math.max(epoch, epochOf(quorum.newestRefusal));
    }
    const message = 'The write repeatedly conflicted with newer writes. Retry the request';
    throw new Failure('unreachable', 'no-quorum', message, {
      facts: { what: 'write', table: key.table },
    });
  }

  /** See `Tables.putAt`. A copy that only a minority took does no harm: it is the value that belongs to its version. */
  async writeAt(key: RowKey, value: RowValue | undefined, options: PutAt): Promise<boolean> {
    options.allow?.();
    const write = freeing(writeOf(key, options.version, value), options.frees);
    const { verdict, quorum } = await this.send(write, 'strict');
    if (verdict === 'enough') return true;
    if (quorum.newestRefusal === undefined) throw quorumFailure('write', quorum.failures);
    return false;
  }

  private async send(write: RowWrite, mode: WriteMode): Promise<Sent> {
    const { key } = write;
    const bytes = payloadBytes(write);
    const primaries = this.core.primariesOf(key.hash);
    const quorum = new Quorum<AcceptOutcome>(primaries.length, { patient: true });
    const { replicas, spare } =
      mode === 'strict'
        ? awakeFirst(primaries, quorum)
        : { replicas: primaries, spare: handoffSpare(this.core, key.hash, 'row') };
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
      send: (replica) =>
        mode === 'available' && replica.aside
          ? Promise.reject(deviceSuspended(replica.device))
          : replica.call('row', bytes, accept),
      sort: (replica, reply) => {
        if (mode === 'strict') checkNotRefilling(reply);
        sortAccept(quorum, replica, reply);
      },
    });
    if (quorum.newestRefusal !== undefined) this.core.versions.observe(quorum.newestRefusal);
    return { verdict, quorum };
  }

  private isFenceUnchecked({ fence, hash }: RowKey, { answers }: Quorum<AcceptOutcome>): boolean {
    if (fence === undefined) return false;
    const primaries = this.core.placement.primariesOf(hash);
    return answers.some(
      ({ device, value }) =>
        !primaries.includes(device) || (value.outcome === 'ok' && value.refilling === true),
    );
  }

  private async resolveOpen(
    key: RowKey,
    change: RowChange,
    options: { readonly resume: WriteAttempts; readonly frees: boolean },
  ): Promise<WriteOutcome> {
    try {
      const outcome = await this.register.update(key, change, options);
      return { version: outcome.version ?? this.core.versions.next(), previous: outcome.previous };
    } catch (error) {
      throw plainFailure(error, key);
    }
  }
}

/** A plain write as a change of whatever is there. */
export function allowed(value: RowValue | undefined, allow: WriteOptions['allow']): RowChange {
  return (_present, _deletedAs, ballot) => {
    allow?.(ballot);
    return value ?? 'delete';
  };
}

/** To the caller of a plain write, "cannot be known" and "too few answer" are one and the same. */
export function plainFailure(error: unknown, { table }: RowKey): unknown {
  if (!isFailure(error, 'conflict') || error.code === 'row-moved') return error;
  const message = 'The outcome of the write is unknown. Read the current state before retrying';
  return new Failure('unreachable', 'no-quorum', message, {
    facts: { what: 'write', table },
    cause: error,
  });
}

/** The newest live row among those that were replaced. */
function replacedBy(quorum: Quorum<AcceptOutcome>): StoredRow | undefined {
  return liveRow(
    newestOf(
      quorum.answers.map(({ value }) => (value.outcome === 'ok' ? value.previous : undefined)),
    ),
  );
}
