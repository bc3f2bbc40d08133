/**
 * Unconditional writes: an accept without a prepare, in one round trip.
 *
 * 1. Take a version and send the row to all primaries. Acknowledge when a majority has it on disk.
 *    A device that is being refilled does not count, since it may have lost a newer row.
 * 2. If no replica accepted it because of a newer version, retry with a later one.
 * 3. If a minority may have accepted it, a retry could apply it twice, around another write. The
 *    row's register resolves it with a Paxos round.
 * 4. If it was fenced but a minority may have accepted it, the caller resumes it under the new
 *    fence, as in step 3.
 */
import { Failure, isFailure, isLent } from '#common';
import { type AcceptOutcome, type DeviceService, epochOf, type RowKey, type RowWrite } from '#wire';
import type { Core } from '../core.ts';
import { gather, skipSuspended } from '../gather.ts';
import { Quorum, quorumFailure } from '../quorum.ts';
import type {
  PutAtOptions,
  RowChange,
  RowValue,
  StoredRow,
  WriteAttempts,
  WriteOptions,
  WriteOutcome,
} from '../tables.ts';
import { BodyReaders } from './body-readers.ts';
import { checkNotLate } from './held-references.ts';
import { InterruptedWrite } from './row-fences.ts';
import {
  liveRow,
  newestOf,
  payloadBytes,
  uncopiedWriteOf,
  type WriteKey,
  withReserve,
  writeOf,
} from './row-key.ts';
import {
  type AcceptResult,
  checkNotRefilling,
  countAccept,
  type RowRegister,
} from './row-register.ts';

export class RowWriter {
  private readonly core: Core;
  private readonly register: RowRegister;

  constructor(core: Core, register: RowRegister) {
    this.core = core;
    this.register = register;
  }

  /** An undefined `value` writes a tombstone. */
  async write(
    key: WriteKey,
    value: RowValue | undefined,
    { allow, frees = false, resume }: WriteOptions = {},
  ): Promise<WriteOutcome> {
    if (resume !== undefined)
      return this.resolveOpen(key, unconditionalChange(value, allow), { resume, frees });
    let epoch = key.epoch ?? 0;
    for (let attempt = 0; attempt < this.core.settings.writeAttemptsMax; attempt++) {
      // The first retry needs no backoff: the conflicting write has finished.
      if (attempt > 1) await this.core.backOff(attempt);
      const version = this.core.versions.next(key, epoch);
      allow?.(version);
      const write = withReserve(uncopiedWriteOf(key, version, value), frees);
      const { verdict, quorum } = await this.send(write);
      const previous = replacedBy(quorum);
      if (verdict === 'enough') return { version, previous };
      await checkNotLate(this.core, quorum.failures);
      const open = verdict === 'indeterminate' ? [{ ballot: version, previous }] : [];
      if (quorum.isFenced && open.length > 0) {
        const unfenced = quorum.answers.map(({ device }) => device);
        throw new InterruptedWrite({ open, decisions: 0, unfenced });
      }
      if (quorum.isFenced || quorum.newestRefusal === undefined)
        throw quorumFailure('write', quorum.failures);
      this.core.counters.contended.inc({ what: 'write' });
      // Only a write that no replica can have accepted is sent again.
      if (open.length > 0)
        return this.resolveOpen(key, unconditionalChange(value, allow), {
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

  /** See `Tables.putAt`. A copy on a minority is harmless, as the version determines the value. */
  async writeAt(key: RowKey, value: RowValue | undefined, options: PutAtOptions): Promise<boolean> {
    options.allow?.();
    const write = withReserve(writeOf(key, options.version, value), options.frees);
    const { verdict, quorum } = await this.send(write);
    if (verdict === 'enough') return true;
    if (quorum.newestRefusal === undefined) throw quorumFailure('write', quorum.failures);
    return false;
  }

  private async send(write: RowWrite): Promise<AcceptResult> {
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
      send: (replica) => replica.call('row', bytes, accept),
      sort: (replica, reply) => {
        checkNotRefilling(reply);
        countAccept(quorum, replica, reply);
      },
    });
    if (quorum.newestRefusal !== undefined) this.core.versions.observe(key, quorum.newestRefusal);
    return { verdict, quorum };
  }

  private async resolveOpen(
    key: RowKey,
    change: RowChange,
    options: { readonly resume: WriteAttempts; readonly frees: boolean },
  ): Promise<WriteOutcome> {
    try {
      const outcome = await this.register.update(key, change, options);
      return {
        version: outcome.version ?? this.core.versions.next(key),
        previous: outcome.previous,
      };
    } catch (error) {
      throw unconditionalFailure(error, key);
    }
  }
}

export function unconditionalChange(
  value: RowValue | undefined,
  allow: WriteOptions['allow'],
): RowChange {
  return (_present, _deletedAs, ballot) => {
    allow?.(ballot);
    return value ?? 'delete';
  };
}

/** An unconditional write reports an unknown outcome as a missing quorum, not as a conflict. */
export function unconditionalFailure(error: unknown, { table }: RowKey): unknown {
  if (!isFailure(error, 'conflict') || error.code === 'row-moved') return error;
  const message = 'The outcome of the write is unknown. Read the current state before retrying';
  return new Failure('unreachable', 'no-quorum', message, {
    facts: { what: 'write', table },
    cause: error,
  });
}

function replacedBy(quorum: Quorum<AcceptOutcome>): StoredRow | undefined {
  return liveRow(
    newestOf(
      quorum.answers.map(({ value }) => (value.outcome === 'ok' ? value.previous : undefined)),
    ),
  );
}
