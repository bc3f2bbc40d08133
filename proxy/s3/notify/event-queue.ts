/**
 * The stored events of one project for one target, from one worker, and their delivery.
 *
 * Each entry is a row in a numbered slot. The worker that created the queue is its only writer, so
 * it knows the slots in use without listing them, and reuses the slots that it has emptied.
 * Tombstones therefore number as many as the longest backlog, not as all events.
 *
 * A new entry is sent at once. An entry that fails is retried with backoff, and delays no new
 * entry.
 */
import { backoffMs, type Clock, messageOf, systemCodeOf, type Timer } from '#common';
import { requestedDelayMs } from '#common/http/retry-after';
import type { RecordKey, Records } from '#objects';
import {
  type AnyEntry,
  decodeRecord,
  encodeRecord,
  type Intent,
  type QueueEntry,
} from './queue-entry.ts';

export interface QueueName {
  readonly writer: string;
  readonly target: string;
  readonly account: string;
}

export interface QueueSummary extends QueueName {
  readonly size: number;
  /** Why deliveries fail. */
  readonly error?: string | undefined;
}

export interface QueueParts {
  readonly records: Records;
  readonly clock: Clock;
  readonly closing: AbortSignal;
  /** Rejects unless the target has accepted all events of the entry. */
  send(queue: QueueName, entry: AnyEntry): Promise<void>;
  /** Replaces the intent of an interrupted change by its events. */
  recover(queue: QueueName, entry: QueueEntry, intent: Intent): Promise<QueueEntry>;
}

const inFlightMax = 16;
const cachedMax = 64;
const pageRows = 1_000;
const backoff = { firstMs: 500, maxMs: 10_000 };
const retryAfterMsMax = 300_000;
const errorLengthMax = 200;

export class EventQueue {
  readonly name: QueueName;
  /** The slots in use. An estimate until an adopted queue is loaded. */
  size: number;
  /** False for an adopted queue whose rows have not been listed yet. */
  isLoaded: boolean;
  private readonly parts: QueueParts;
  private readonly isAdopted: boolean;
  private readonly free: number[] = [];
  private readonly untried: number[] = [];
  private failed: number[] = [];
  private readonly cached = new Map<number, string>();
  private readonly running = new Set<Promise<void>>();
  private delivering = 0;
  private failures = 0;
  private error: string | undefined;
  private pause: { readonly timer: Timer; readonly holdsAll: boolean } | undefined;

  /** With a size, the queue is adopted from another worker, and takes no new entries. */
  constructor(parts: QueueParts, { writer, target, account }: QueueName, adoptedSize?: number) {
    this.parts = parts;
    this.name = { writer, target, account };
    this.isAdopted = adoptedSize !== undefined;
    this.isLoaded = !this.isAdopted;
    this.size = adoptedSize ?? 0;
  }

  summary(): QueueSummary {
    return { ...this.name, size: this.size, error: this.size > 0 ? this.error : undefined };
  }

  /** The slot must later be passed to `deliver` or `discard`. */
  reserve(): number {
    this.size += 1;
    return this.free.pop() ?? this.size - 1;
  }

  store(slot: number, entry: AnyEntry, options: { readonly frees: boolean }): Promise<void> {
    return this.parts.records.put(this.keyOf(slot), encodeRecord(entry), options);
  }

  /** Without `entry`, the slot's row is read. */
  deliver(slot: number, entry?: AnyEntry): void {
    if (entry !== undefined && this.cached.size < cachedMax)
      this.cached.set(slot, encodeRecord(entry));
    this.untried.push(slot);
    this.pump();
  }

  discard(slot: number): void {
    this.track(this.remove(slot, undefined).catch((error: unknown) => this.retry(slot, error)));
  }

  /** Lists the rows of an adopted queue. Intents come first, while their objects are unchanged. */
  async load(): Promise<void> {
    const found: { slot: number; startedUs: number; isIntent: boolean }[] = [];
    for (let after: { after?: string } | undefined = {}; after !== undefined;) {
      const page = await this.parts.records.list(this.keyOf(0), { ...after, limit: pageRows });
      for (const { name, text } of page.entries) {
        const { startedUs, intent } = decodeRecord<AnyEntry>(text);
        found.push({ slot: Number(name), startedUs, isIntent: intent !== undefined });
      }
      const last: string | undefined = page.entries.at(-1)?.name;
      after = page.more && last !== undefined ? { after: last } : undefined;
    }
    found.sort((one, other) => one.startedUs - other.startedUs);
    this.size = found.length;
    this.isLoaded = true;
    for (const { slot, isIntent } of found) if (isIntent) this.deliver(slot);
    this.failed = this.failed.concat(found.flatMap(({ slot, isIntent }) => (isIntent ? [] : slot)));
    this.pump();
  }

  /** Waits for the deliveries in progress, after `closing` was aborted. */
  async close(): Promise<void> {
    this.pause?.timer.cancel();
    await Promise.all(this.running);
  }

  private pump(): void {
    while (this.delivering < inFlightMax && !this.parts.closing.aborted) {
      if (this.pause?.holdsAll === true) return;
      const isRetry = this.pause === undefined && this.failed.length > 0;
      const slot = (isRetry ? this.failed : this.untried).shift();
      if (slot === undefined) return;
      this.delivering += 1;
      this.track(this.attempt(slot, isRetry));
    }
  }

  private track(work: Promise<void>): void {
    const tracked = work.finally(() => this.running.delete(tracked));
    this.running.add(tracked);
  }

  private async attempt(slot: number, isRetry: boolean): Promise<void> {
    try {
      await this.remove(slot, await this.send(slot));
      if (isRetry) [this.failures, this.error] = [0, undefined];
    } catch (error) {
      this.retry(slot, error);
    }
    this.delivering -= 1;
    this.pump();
  }

  /** Returns the text of the row that was sent. */
  private async send(slot: number): Promise<string | undefined> {
    let text = this.cached.get(slot) ?? (await this.parts.records.find(this.keyOf(slot)));
    this.cached.delete(slot);
    if (text === undefined) return undefined;
    let entry = decodeRecord<AnyEntry>(text);
    if (entry.intent !== undefined) {
      const resolved = await this.parts.recover(this.name, entry, entry.intent);
      if (resolved.events.length === 0) return text;
      entry = resolved;
      // The object may be gone by the time that the target takes the event.
      const recovered = encodeRecord(entry);
      await this.replace(slot, text, recovered);
      text = recovered;
    }
    await this.parts.send(this.name, entry);
    return text;
  }

  private async remove(slot: number, sent: string | undefined): Promise<void> {
    // A writer that was presumed dead may have reused the slot.
    if (this.isAdopted) await this.replace(slot, sent, undefined);
    else {
      await this.parts.records.delete(this.keyOf(slot));
      this.free.push(slot);
    }
    this.size -= 1;
  }

  private replace(slot: number, old: string | undefined, next: string | undefined): Promise<void> {
    const change = (present: string | undefined) => (present === old ? next : present);
    return this.parts.records.update(this.keyOf(slot), change, { frees: true });
  }

  private retry(slot: number, error: unknown): void {
    this.failed.push(slot);
    if (this.parts.closing.aborted) return;
    // A refused connection to a host with several addresses has only a code.
    this.error = (messageOf(error) || String(systemCodeOf(error))).slice(0, errorLengthMax);
    const requestedMs = Math.min(requestedDelayMs(error), retryAfterMsMax);
    const holdsAll = requestedMs > 0;
    if (this.pause !== undefined && (this.pause.holdsAll || !holdsAll)) return;
    this.pause?.timer.cancel();
    const delayMs = Math.max(backoffMs(this.failures++, backoff), requestedMs);
    const timer = this.parts.clock.after(delayMs, () => {
      this.pause = undefined;
      this.pump();
    });
    this.pause = { timer, holdsAll };
  }

  private keyOf(slot: number): RecordKey {
    const { writer, target, account } = this.name;
    return { kind: 'notification', owner: `${writer} ${account} ${target}`, name: String(slot) };
  }
}
