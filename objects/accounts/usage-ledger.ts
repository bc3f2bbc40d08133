/**
 * The usage of one large account, by container. A container that is known to have changed is
 * recounted before the next response. The others, which only another API node can have changed, are
 * recounted in the background.
 */
import { inParallel, messageOf, unlessLate } from '#common';
import { countHoldings, noHoldings, type PartCounter } from '../containers/container-holdings.ts';
import type { Holdings } from '../containers/container-service.ts';
import { type CountedContainer, countedOf } from '../containers/counted-container.ts';
import type { ObjectContext } from '../context.ts';
import type { AccountUsage } from './account-service.ts';
import type { ContainerEvent } from './changed-containers.ts';
import { containerPages, UsageSums } from './count-account.ts';

interface Entry {
  container: CountedContainer;
  totals: Holdings;
  /** When the count in `totals` began. Counts may finish out of order. */
  countedTick: number;
  /** When the container was last seen to exist, or to be deleted. */
  seenTick: number;
  isDeleted: boolean;
}

/** A full count is reused for this multiple of its duration. */
const reuseRatio = 20;
const reuseMsMin = 2_000;
/** After an idle time, a request waits this long for the new count. */
const waitMsMax = 1_000;

export class UsageLedger {
  private readonly context: ObjectContext;
  private readonly account: string;
  private readonly entries = new Map<string, Entry>();
  private readonly sums = new UsageSums();
  private readonly changed = new Set<string>();
  private readonly recounts = new Set<Promise<void>>();
  private tick = 0;
  private counting: Promise<void> | undefined;
  private counted: { readonly atMs: number; readonly reuseMs: number } | undefined;
  private isClosed = false;

  constructor(context: ObjectContext, account: string) {
    this.context = context;
    this.account = account;
  }

  get size(): number {
    return this.entries.size;
  }

  noteWritten(id: string): void {
    if (this.entries.has(id)) this.changed.add(id);
  }

  note(fact: Omit<ContainerEvent, 'account'>): void {
    const entry = this.see(fact);
    if (entry.isDeleted) return;
    this.changed.add(fact.id);
    entry.isDeleted = fact.isDeleted;
    if (fact.isDeleted) this.sums.add(entry.container.policy, entry.totals, -1);
  }

  async usage(parts?: PartCounter): Promise<AccountUsage> {
    await this.countAllIfDue();
    const ids = [...this.changed];
    this.changed.clear();
    const recount = this.count(ids, { hasChanged: true, parts })
      .catch((error: unknown) => {
        for (const id of ids) this.changed.add(id);
        throw error;
      })
      .finally(() => this.recounts.delete(recount));
    this.recounts.add(recount);
    // A concurrent request may be recounting a change that this request must see.
    await Promise.all(this.recounts);
    return this.sums.usage;
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await Promise.allSettled([this.counting]);
  }

  private async countAllIfDue(): Promise<void> {
    const { clock, log } = this.context;
    const { counted, account } = this;
    const ageMs = clock.monotonicMs() - (counted?.atMs ?? 0);
    if (counted !== undefined && ageMs < counted.reuseMs) return;
    const isNew = this.counting === undefined;
    this.counting ??= this.countAll().finally(() => {
      this.counting = undefined;
    });
    if (counted === undefined) return await this.counting;
    if (!isNew) return;
    const ended = this.counting.catch((error: unknown) => {
      this.counted = { ...counted, atMs: clock.monotonicMs() };
      log.warn({ account, reason: messageOf(error) }, 'failed to count the usage of an account');
    });
    if (ageMs < 2 * counted.reuseMs) return;
    await unlessLate(clock, waitMsMax, ended);
  }

  private async countAll(): Promise<void> {
    const { clock } = this.context;
    const [startedMs, startTick] = [clock.monotonicMs(), ++this.tick];
    for await (const containers of containerPages(this.context, this.account)) {
      if (this.isClosed) return;
      for (const container of containers) this.see(countedOf(container));
      await this.count(
        containers.map(({ id }) => id),
        { hasChanged: false },
      );
    }
    for (const [id, entry] of this.entries) {
      if (entry.seenTick > startTick) continue;
      if (!entry.isDeleted) this.sums.add(entry.container.policy, entry.totals, -1);
      entry.isDeleted = true;
      this.entries.delete(id);
    }
    const atMs = clock.monotonicMs();
    this.counted = { atMs, reuseMs: Math.max(reuseMsMin, reuseRatio * (atMs - startedMs)) };
  }

  private see(container: CountedContainer): Entry {
    const { id, policy } = container;
    let entry = this.entries.get(id);
    if (entry === undefined) {
      entry = {
        container,
        totals: noHoldings,
        countedTick: 0,
        seenTick: 0,
        isDeleted: false,
      };
      this.entries.set(id, entry);
      this.sums.add(policy, noHoldings);
    }
    if (!entry.isDeleted && entry.container.policy !== policy) {
      this.sums.add(entry.container.policy, entry.totals, -1);
      this.sums.add(policy, entry.totals);
    }
    entry.container = container;
    entry.seenTick = ++this.tick;
    return entry;
  }

  private count(
    ids: readonly string[],
    { hasChanged, parts }: { hasChanged: boolean; parts?: PartCounter | undefined },
  ): Promise<void> {
    const { context } = this;
    return inParallel(ids, context.settings.usageInFlightMax, async (id) => {
      const entry = this.entries.get(id);
      if (entry === undefined) return;
      const tick = ++this.tick;
      // Versioning may have been enabled since the container was seen.
      const isVersioned = hasChanged || entry.container.isVersioned;
      const totals = await countHoldings(context, { ...entry.container, isVersioned }, parts);
      if (entry.isDeleted || entry.countedTick > tick) return;
      this.sums.add(entry.container.policy, entry.totals, -1);
      this.sums.add(entry.container.policy, totals);
      entry.totals = totals;
      entry.countedTick = tick;
    });
  }
}
