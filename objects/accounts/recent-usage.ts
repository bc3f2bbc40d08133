/**
 * Account usage at a constant cost per request (../quotas/DESIGN.md). A small account is counted
 * each time. For a large one, the main thread keeps a ledger and collects the changes of all
 * workers.
 */
import type { ThreadCalls } from '#common';
import type { PartCounter } from '../containers/container-holdings.ts';
import type { CountedContainer } from '../containers/counted-container.ts';
import type { ObjectContext } from '../context.ts';
import type { AccountUsage, PolicyUsage } from './account-service.ts';
import type { Changes } from './changed-containers.ts';
import { addContainers, listAccount, UsageSums, usageOf } from './count-account.ts';
import { UsageLedger } from './usage-ledger.ts';

type ByPolicy = [string, PolicyUsage][];

const countedEachTimeMax = 32;
/** Containers in all ledgers, at about 300 bytes each. A new ledger may exceed it. */
const entriesMax = 250_000;
const ledgersMax = 1_000;

export class RecentUsage {
  private readonly context: ObjectContext;
  private readonly threads: ThreadCalls;
  /** The least recently used ledger comes first. */
  private readonly ledgers = new Map<string, UsageLedger>();
  private readonly collecting = new Set<Promise<void>>();

  constructor(context: ObjectContext, threads: ThreadCalls) {
    this.context = context;
    this.threads = threads;
    threads.offer('changed containers', () => context.changed.take());
    threads.offer('apply changes', (changes: Changes) => this.apply([changes]));
    threads.offer('account usage', (account: string, targets: readonly CountedContainer[]) =>
      this.fromLedger(account, targets),
    );
  }

  /** Only the main thread may pass `parts`. */
  async of(
    account: string,
    targets: readonly CountedContainer[],
    parts?: PartCounter,
  ): Promise<AccountUsage> {
    const { context, threads } = this;
    const { containers, more } = await listAccount(context, account, { limit: countedEachTimeMax });
    if (more && parts) return usageOf(await this.fromLedger(account, targets, parts));
    if (more) return usageOf(await threads.call<ByPolicy>(0, 'account usage', [account, targets]));
    const sums = new UsageSums();
    await addContainers(context, sums, containers, parts);
    return sums.usage;
  }

  /** Gives the main thread this worker's changes, before it ends. */
  async handOver(): Promise<void> {
    await this.threads.call(0, 'apply changes', [this.context.changed.take()]);
  }

  async close(): Promise<void> {
    await Promise.all([...this.ledgers.values()].map((ledger) => ledger.close()));
  }

  private async fromLedger(
    account: string,
    targets: readonly CountedContainer[],
    parts?: PartCounter,
  ): Promise<ByPolicy> {
    await this.collectChanges();
    const ledger = this.ledgerOf(account);
    for (const target of targets) ledger.note({ ...target, isDeleted: false });
    return [...(await ledger.usage(parts)).policies];
  }

  private ledgerOf(account: string): UsageLedger {
    const { ledgers } = this;
    const known = ledgers.get(account);
    ledgers.delete(account);
    if (known === undefined) this.evict();
    const ledger = known ?? new UsageLedger(this.context, account);
    ledgers.set(account, ledger);
    return ledger;
  }

  private evict(): void {
    const { ledgers } = this;
    let entries = [...ledgers.values()].reduce((sum, { size }) => sum + size, 0);
    for (const [account, { size }] of ledgers) {
      if (entries <= entriesMax && ledgers.size < ledgersMax) return;
      ledgers.delete(account);
      entries -= size;
    }
  }

  private async collectChanges(): Promise<void> {
    const collected = this.threads
      .callAll<Changes>('changed containers', [])
      .then((all) => this.apply(all))
      .finally(() => this.collecting.delete(collected));
    this.collecting.add(collected);
    // A concurrent request may be collecting a change that this request must see.
    await Promise.all(this.collecting);
  }

  private apply(all: readonly Changes[]): void {
    for (const { facts, written } of all) {
      for (const fact of facts) this.ledgers.get(fact.account)?.note(fact);
      for (const id of written) for (const ledger of this.ledgers.values()) ledger.noteWritten(id);
    }
  }
}
