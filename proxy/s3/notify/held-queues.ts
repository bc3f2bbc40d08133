/**
 * The queues that one worker delivers, and the lease through which others find them.
 *
 * 1. While a worker has queues, it rewrites its lease, which lists them, and reads the other
 *    leases.
 * 2. A request relies on a stored entry only if a renewal that lists its queue started less than
 *    `coveredMs` ago, or starts afterwards.
 * 3. A main thread adopts the queues of a lease that was released, or is unchanged for `expiryMs`.
 *    It lists them in its own lease, removes them from the other lease by compare-and-set, and only
 *    then reads their rows.
 *
 * So an entry is either written before the adopter reads, or listed by a later renewal. The lease
 * is not a fence: a worker that was only slow continues, and some events are sent twice.
 */
import { listAll } from '../list-records.ts';
import { EventQueue, type QueueName, type QueueParts, type QueueSummary } from './event-queue.ts';
import { type AnyEntry, decodeRecord, encodeRecord } from './queue-entry.ts';

export interface QueueLease {
  /** Makes each renewal differ. */
  readonly renewals: number;
  readonly isReleased: boolean;
  readonly queues: readonly QueueSummary[];
}

interface SeenLease extends QueueLease {
  readonly text: string;
  readonly sinceMs: number;
}

export const renewalMs = 2_000;
const coveredMs = 5_000;
const expiryMs = 10_000;
/** An empty queue stays in the lease this long, so that the next request need not wait for it. */
const lingerMs = 30_000;
/** How long a queue waits for its target to be added again. */
export const abandonedMs = 86_400_000;
const leases = { kind: 'notification-lease', owner: '' };

const backlogKey = ({ target, account }: Omit<QueueName, 'writer'>) => `${account} ${target}`;

export class HeldQueues {
  private readonly parts: QueueParts;
  private readonly writer: string;
  private readonly own = new Map<string, { readonly queue: EventQueue; usedMs: number }>();
  private readonly adopted = new Set<EventQueue>();
  private readonly renewedMs = new WeakMap<EventQueue, number>();
  private others = new Map<string, SeenLease>();
  /** By `backlogKey`: the entries outside this worker's own queue, as of the last renewal. */
  private elsewhere = new Map<string, number>();
  private renewals = 0;
  private mayHaveLease = false;
  private lastSync: Promise<unknown> = Promise.resolve();
  private nextSync: Promise<void> | undefined;

  /** `writer` is unique to this worker and this start. */
  constructor(parts: QueueParts, writer: string) {
    this.parts = parts;
    this.writer = writer;
  }

  get isIdle(): boolean {
    return this.own.size + this.adopted.size === 0 && !this.mayHaveLease;
  }

  private queueFor(name: Omit<QueueName, 'writer'>): EventQueue {
    const key = backlogKey(name);
    const queue =
      this.own.get(key)?.queue ?? new EventQueue(this.parts, { ...name, writer: this.writer });
    this.own.set(key, { queue, usedMs: this.parts.clock.monotonicMs() });
    return queue;
  }

  /** Step 2: before the first entry is stored, and after each entry. */
  async cover(queue: EventQueue): Promise<void> {
    const renewedMs = this.renewedMs.get(queue) ?? Number.NEGATIVE_INFINITY;
    const isCovered = this.parts.clock.monotonicMs() - renewedMs < coveredMs;
    if (!isCovered || this.parts.closing.aborted) await this.sync();
  }

  /**
   * Stores an entry in this worker's queue, unless the backlog has `backlogMax`. Its slot must then
   * be passed to `deliver` or `discard`.
   */
  async append(
    name: Omit<QueueName, 'writer'>,
    entry: AnyEntry,
    { backlogMax, frees }: { readonly backlogMax: number; readonly frees: boolean },
  ): Promise<{ readonly queue: EventQueue; readonly slot: number } | undefined> {
    await this.cover(this.queueFor(name));
    // An empty queue may have been dropped during a long wait.
    const queue = this.queueFor(name);
    if (this.backlogOf(queue) >= backlogMax) return undefined;
    const slot = queue.reserve();
    try {
      await queue.store(slot, entry, { frees });
      await this.cover(queue);
    } catch (error) {
      queue.discard(slot);
      throw error;
    }
    return { queue, slot };
  }

  /** The entries that the whole cluster has for the project and target of this queue. */
  private backlogOf(queue: EventQueue): number {
    return queue.size + (this.elsewhere.get(backlogKey(queue.name)) ?? 0);
  }

  /** The summaries of the whole cluster. */
  summaries(): readonly QueueSummary[] {
    const own = [...this.own.values()].map(({ queue }) => queue.summary());
    return [...own, ...this.foreignSummaries()];
  }

  async renew(): Promise<void> {
    this.dropEmpty(lingerMs);
    await this.sync();
  }

  /** Step 3, after `renew`. */
  async adopt(hasTarget: (name: string) => boolean): Promise<void> {
    for (const [writer, lease] of this.others) {
      const silentMs = this.parts.clock.monotonicMs() - lease.sinceMs;
      if (!lease.isReleased && silentMs < expiryMs) continue;
      const taken = lease.queues.filter(
        ({ target }) => hasTarget(target) || silentMs > abandonedMs,
      );
      if (taken.length > 0) await this.take(writer, lease, taken);
    }
    for (const queue of this.adopted) if (!queue.isLoaded) await queue.load();
  }

  /** Waits for the deliveries in progress. */
  async stop(): Promise<void> {
    await Promise.all(this.all().map((queue) => queue.close()));
  }

  /** Lets another process, or the next start, adopt the rest at once. */
  async release(): Promise<void> {
    this.dropEmpty(0);
    if (!this.isIdle) await this.sync();
  }

  /** After a failure the queues stay here, since the other lease may have lost them. */
  private async take(
    writer: string,
    lease: SeenLease,
    taken: readonly QueueSummary[],
  ): Promise<void> {
    const queues = taken.map((summary) => new EventQueue(this.parts, summary, summary.size));
    for (const queue of queues) this.adopted.add(queue);
    await this.sync();
    const left = lease.queues.filter((queue) => !taken.includes(queue));
    const rest: QueueLease = { renewals: lease.renewals, isReleased: true, queues: left };
    let isTaken = false;
    const change = (present: string | undefined) => {
      isTaken = present === lease.text;
      if (!isTaken) return present;
      return left.length === 0 ? undefined : encodeRecord(rest);
    };
    await this.parts.records.update({ ...leases, name: writer }, change, { frees: true });
    if (!isTaken) for (const queue of queues) this.adopted.delete(queue);
    await this.sync();
  }

  private all(): readonly EventQueue[] {
    return [...[...this.own.values()].map(({ queue }) => queue), ...this.adopted];
  }

  private foreignSummaries(): readonly QueueSummary[] {
    const adopted = [...this.adopted].map((queue) => queue.summary());
    return [...adopted, ...[...this.others.values()].flatMap(({ queues }) => queues)];
  }

  private dropEmpty(unusedMs: number): void {
    const nowMs = this.parts.clock.monotonicMs();
    for (const [key, { queue, usedMs }] of this.own)
      if (queue.size === 0 && nowMs - usedMs >= unusedMs) this.own.delete(key);
    for (const queue of this.adopted)
      if (queue.size === 0 && queue.isLoaded) this.adopted.delete(queue);
  }

  /** Step 1. A renewal starts after the call, and only one runs at a time. */
  private sync(): Promise<void> {
    if (this.nextSync !== undefined) return this.nextSync;
    const next = this.lastSync.then(async () => {
      this.nextSync = undefined;
      const [queues, startedMs] = [this.all(), this.parts.clock.monotonicMs()];
      await this.writeLease(queues);
      await this.readLeases();
      for (const queue of queues) this.renewedMs.set(queue, startedMs);
    });
    this.nextSync = next;
    // The callers of this renewal get the failure.
    this.lastSync = next.catch(() => undefined);
    return next;
  }

  private async writeLease(queues: readonly EventQueue[]): Promise<void> {
    const { records, closing } = this.parts;
    const key = { ...leases, name: this.writer };
    if (queues.length === 0) {
      if (this.mayHaveLease) await records.delete(key);
      this.mayHaveLease = false;
      return;
    }
    const lease: QueueLease = {
      renewals: ++this.renewals,
      isReleased: closing.aborted,
      queues: queues.map((queue) => queue.summary()),
    };
    this.mayHaveLease = true;
    await records.put(key, encodeRecord(lease), { frees: true });
  }

  private async readLeases(): Promise<void> {
    const texts = await listAll(this.parts.records, leases);
    texts.delete(this.writer);
    const sinceMs = this.parts.clock.monotonicMs();
    const others = new Map<string, SeenLease>();
    for (const [writer, text] of texts) {
      const seen = this.others.get(writer);
      const isSame = seen?.text === text;
      others.set(writer, isSame ? seen : { ...decodeRecord<QueueLease>(text), text, sinceMs });
    }
    this.others = others;
    this.elsewhere = new Map();
    for (const queue of this.foreignSummaries()) {
      const key = backlogKey(queue);
      this.elsewhere.set(key, (this.elsewhere.get(key) ?? 0) + queue.size);
    }
  }
}
