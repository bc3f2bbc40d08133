/**
 * The data plane's audit records. They are stored as replicated rows before the response is sent,
 * and the control plane moves them to its database whenever it runs.
 */
import type { Clock, Timer } from '../clock.ts';
import type { Logger } from '../log.ts';
import { type Random, randomHex, randomUuid } from '../random.ts';
import { unlessLate } from '../time/poll.ts';
import { backoffMs } from '../time/retry.ts';
import { reportFailure, reportSuccess, type WorkObservers } from '../work/observers.ts';
import { type AuditRecord, type AuditSink, bounded } from './audit-record.ts';
import {
  encodeOutboxRow,
  type IdentifiedRecord,
  type OutboxRows,
  rowNameAt,
} from './outbox-row.ts';

export interface OutboxOptions {
  readonly rows: Pick<OutboxRows, 'put'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly observers: WorkObservers;
}

const work = { name: 'audit outbox' };
const rowRecordsMax = 32;
const waitingMax = 10_000;
/** The longest that a response waits for its record. */
const waitMsMax = 3_000;
const retries = { firstMs: 500, maxMs: 15_000 };
/**
 * Anybody can cause refusals, so their records, and routine records, are limited in each minute.
 */
export const limitedPerActorMax = 120;
const limitedMax = 2_400;
const windowMs = 60_000;

export class AuditOutbox implements AuditSink {
  private readonly options: OutboxOptions;
  private readonly waiting: { readonly record: IdentifiedRecord; readonly stored: () => void }[] =
    [];
  private writing: Promise<void> | undefined;
  private failures = 0;
  private retry: Timer | undefined;
  private isClosed = false;
  private readonly limited = new Map<string, number>();
  private limitedCount = 0;
  /** By actor: the last record that was only counted. */
  private readonly omitted = new Map<string, { record: AuditRecord; count: number }>();
  private window: Timer | undefined;

  constructor(options: OutboxOptions) {
    this.options = options;
  }

  async record(record: AuditRecord, { isRoutine } = { isRoutine: false }): Promise<void> {
    if ((isRoutine || record.status >= 400) && !this.admit(record)) return;
    const stored = this.add(record);
    // After an error of the server, the storage is unlikely to be quicker for the record.
    if (!isRoutine && record.status < 500) await unlessLate(this.options.clock, waitMsMax, stored);
  }

  /** Tries once more to store what is waiting. */
  async close(): Promise<void> {
    this.endWindow();
    this.isClosed = true;
    this.retry?.cancel();
    await unlessLate(this.options.clock, waitMsMax, this.write());
  }

  private admit(record: AuditRecord): boolean {
    this.window ??= this.options.clock.after(windowMs, () => this.endWindow());
    const own = record.userId ?? record.from;
    // Beyond the limit for all actors together, new actors share one count, which bounds the maps.
    const actor = this.limited.has(own) || this.limitedCount < limitedMax ? own : '';
    const count = this.limited.get(actor) ?? 0;
    if (actor !== '' && count < limitedPerActorMax) {
      this.limited.set(actor, count + 1);
      this.limitedCount++;
      return true;
    }
    this.omitted.set(actor, { record, count: (this.omitted.get(actor)?.count ?? 0) + 1 });
    return false;
  }

  private endWindow(): void {
    this.window?.cancel();
    this.window = undefined;
    for (const { record, count } of this.omitted.values())
      void this.add({ ...record, details: { omitted: String(count - 1), ...record.details } });
    this.omitted.clear();
    this.limited.clear();
    this.limitedCount = 0;
  }

  private add(input: AuditRecord): Promise<void> {
    const { promise, resolve: stored } = Promise.withResolvers<void>();
    const record = bounded({ ...input, id: randomUuid(this.options.random) });
    const hasRoom = this.waiting.length < waitingMax;
    if (hasRoom) this.waiting.push({ record, stored });
    if (hasRoom && this.failures === 0) void this.write();
    else this.giveUpWaiting({ record, stored });
    return promise;
  }

  /** The log keeps the record if the process ends before the storage returns. */
  private giveUpWaiting({ record, stored }: (typeof this.waiting)[number]): void {
    this.options.log.warn({ record }, 'audit record not stored yet');
    stored();
  }

  private write(): Promise<void> {
    if (this.waiting.length > 0) this.writing ??= this.writeAll();
    return this.writing ?? Promise.resolve();
  }

  /** An attempt with an unknown outcome is repeated; the reader drops duplicates by their IDs. */
  private async writeAll(): Promise<void> {
    const { rows, clock, random, observers } = this.options;
    try {
      while (this.waiting.length > 0) {
        const records = this.waiting.slice(0, rowRecordsMax).map(({ record }) => record);
        const name = `${rowNameAt(clock.nowUs())}-${randomHex(random, 8)}`;
        const hasChange = this.waiting.some(({ record }) => record.status < 400);
        await rows.put(name, encodeOutboxRow(records), hasChange);
        for (const { stored } of this.waiting.splice(0, records.length)) stored();
        if (this.failures > 0) reportSuccess(observers, work);
        this.failures = 0;
      }
    } catch (error) {
      reportFailure(observers, work, error);
      if (this.failures === 0) for (const each of this.waiting) this.giveUpWaiting(each);
      const delayMs = backoffMs(this.failures++, retries, random);
      if (!this.isClosed) this.retry = clock.after(delayMs, () => void this.write());
    } finally {
      this.writing = undefined;
    }
  }
}
