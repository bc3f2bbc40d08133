/** Claims due operations, runs a bounded number of them, and renews their leases. */
import { AsyncLocalStorage } from 'node:async_hooks';
import {
  type Clock,
  isFailure,
  type Logger,
  noteActivity,
  pollAfter,
  reportFailure,
  reportSuccess,
  type Timer,
  type WorkObservers,
} from '#common';
import { type CountedGroup, type Group, limitsOf, planStarts } from './pools.ts';
import type { OperationRow } from './record.ts';
import { Runner, type RunnerParts, type StopReason } from './runner.ts';
import type { Workflow } from './workflow.ts';

export interface ExecutorParts extends Omit<RunnerParts, 'childrenCancelled'> {
  /** The name of this process: stable across restarts, and unique among running processes. */
  readonly owner: string;
  readonly workflows: ReadonlyMap<string, Workflow>;
  /** False until the database has been checked for a restore. */
  mayWork(): boolean;
}

interface Slot extends Group {
  readonly id: string;
  readonly runner: Runner;
  awaited: number;
}

/** The slot of the operation that the running code belongs to, also in called services. */
const currentSlot = new AsyncLocalStorage<Slot>();

const pruneEveryMs = 3_600_000;
const pruneMax = 500;

const totalOf = (groups: readonly CountedGroup[]) =>
  groups.reduce((sum, { count }) => sum + count, 0);

export class Executor {
  private readonly parts: ExecutorParts;
  private readonly runnerParts: RunnerParts;
  private readonly clock: Clock;
  private readonly log: Logger;
  private readonly observers: WorkObservers;
  private readonly running = new Map<string, Slot>();
  private readonly ends = new Set<Promise<void>>();
  /** Only projects with due operations are remembered. */
  private servedAt = new Map<string | null, number>();
  private served = 0;
  /** Whether the last poll left due operations without a slot. */
  private hasBacklog = false;
  private readonly timers = new Set<Timer>();
  private polling: Promise<void> | undefined;
  private pollAgain = false;
  private closed = false;
  private prunedMs = Number.NEGATIVE_INFINITY;
  private rewoundMs = Number.NEGATIVE_INFINITY;
  private polledUs = 0;

  constructor(parts: ExecutorParts) {
    this.parts = parts;
    this.clock = parts.clock;
    this.log = parts.log;
    this.observers = parts.observers;
    this.runnerParts = { ...parts, childrenCancelled: (id) => this.stopChildren(id) };
  }

  async open(): Promise<void> {
    await this.parts.store.releaseAll(this.parts.owner);
    this.every(this.parts.settings.pollMs, async () => this.wake());
    this.every(Math.floor(this.parts.settings.leaseMs / 3), () => this.renew());
    this.wake();
  }

  wake(): void {
    if (this.closed) return;
    if (this.polling !== undefined) {
      this.pollAgain = true;
      return;
    }
    this.polling = this.poll().finally(() => {
      this.polling = undefined;
      if (!this.pollAgain) return;
      this.pollAgain = false;
      this.wake();
    });
  }

  stop(id: string, reason: StopReason): void {
    this.running.get(id)?.runner.stop(reason);
  }

  private stopChildren(parentId: string): void {
    for (const { runner } of this.running.values())
      if (runner.parentId === parentId) runner.stop('cancelled');
    this.wake();
  }

  get inFlight(): number {
    return this.running.size;
  }

  get isInOperation(): boolean {
    return this.ownSlot() !== undefined;
  }

  /** Frees the calling step's slot during `wait`, since the awaited work may need a slot. */
  async parked<T>(wait: () => Promise<T>): Promise<T> {
    const slot = this.ownSlot();
    if (slot === undefined) return await wait();
    slot.awaited++;
    this.wake();
    try {
      return await wait();
    } finally {
      slot.awaited--;
    }
  }

  private ownSlot(): Slot | undefined {
    const slot = currentSlot.getStore();
    return slot !== undefined && this.running.get(slot.id) === slot ? slot : undefined;
  }

  /** Stops running steps and releases their leases, so the next owner need not wait for expiry. */
  async close(): Promise<void> {
    this.closed = true;
    for (const timer of this.timers) timer.cancel();
    await this.polling;
    for (const { runner } of this.running.values()) runner.stop('closing');
    await Promise.all(this.ends);
  }

  private every(delayMs: number, work: () => Promise<void>): void {
    if (this.closed) return;
    const timer = pollAfter(this.parts, delayMs, () => {
      if (this.running.size > 0) noteActivity(this.observers);
      this.timers.delete(timer);
      void this.guard(work).finally(() => this.every(delayMs, work));
    });
    this.timers.add(timer);
  }

  /** The database may be temporarily unreachable; the next poll retries. */
  private async guard(work: () => Promise<void>): Promise<void> {
    try {
      await work();
      reportSuccess(this.observers, { name: 'operation scheduling' });
    } catch (error) {
      reportFailure(this.observers, { name: 'operation scheduling' }, error);
      if (!this.closed) this.log.error({ err: error }, 'failed to schedule operations');
    }
  }

  private async poll(): Promise<void> {
    if (!this.parts.mayWork()) return;
    await this.guard(async () => {
      await this.prune();
      await this.rewind();
      const { store, settings, owner, workflows } = this.parts;
      if (workflows.size === 0 || this.closed) return;
      const filter = { except: [...this.running.keys()], nowUs: this.clock.nowUs() };
      const due = await store.countDue({ ...filter, workflows: [...workflows.keys()] });
      const planned = this.plan(due);
      this.hasBacklog = totalOf(planned) < totalOf(due);
      for (const group of planned) {
        const leaseUntilUs = this.clock.nowUs() + settings.leaseMs * 1000;
        const rows = await store.claim(group, { ...filter, owner, leaseUntilUs });
        for (const row of rows) this.begin(row);
        this.servedAt.set(group.projectId, ++this.served);
      }
    });
  }

  private plan(due: readonly CountedGroup[]): CountedGroup[] {
    const { settings, workflows } = this.parts;
    const poolOf = ({ workflow }: Group) => workflows.get(workflow)?.pool ?? 'general';
    const servedAt = new Map(
      due.map(({ projectId }) => [projectId, this.servedAt.get(projectId) ?? 0]),
    );
    this.servedAt = servedAt;
    const holders = Map.groupBy(this.running.values(), poolOf);
    return [...Map.groupBy(due, poolOf)].flatMap(([pool, groups]) =>
      planStarts({
        placesMax: limitsOf(settings, pool).placesMax,
        due: groups,
        servedAt,
        holders: (holders.get(pool) ?? []).map((one) => ({ ...one, isParked: one.awaited > 0 })),
      }),
    );
  }

  private begin(row: OperationRow): void {
    const { id, project_id: projectId } = row;
    const workflow = this.parts.workflows.get(row.workflow);
    if (workflow === undefined || this.running.has(id)) return;
    const runner = new Runner(this.runnerParts, workflow, row);
    const slot: Slot = { id, projectId, workflow: workflow.name, runner, awaited: 0 };
    this.running.set(id, slot);
    // Leases are renewed at the usual pace while an operation runs.
    noteActivity(this.observers);
    const ended = currentSlot
      .run(slot, () => this.work(runner, id))
      .finally(() => this.ends.delete(ended));
    this.ends.add(ended);
    if (this.closed) runner.stop('closing');
  }

  private async work(runner: Runner, id: string): Promise<void> {
    let dueMs: number | undefined;
    try {
      dueMs = await runner.run();
    } catch (error) {
      if (!isFailure(error) || error.code !== 'lease-lost') {
        this.log.error({ err: error, operation: id }, 'operation failed outside of a step');
        runner.reportStuck(error);
        await this.guard(async () => {
          await runner.releaseAfterError();
        });
      }
    } finally {
      this.running.delete(id);
      if (dueMs === undefined || this.hasBacklog) this.wake();
      if (dueMs !== undefined) this.wakeAfter(dueMs);
    }
  }

  private wakeAfter(delayMs: number): void {
    if (this.closed || delayMs >= this.parts.settings.pollMs) return;
    const timer = this.clock.after(delayMs, () => {
      this.timers.delete(timer);
      this.wake();
    });
    this.timers.add(timer);
  }

  private async renew(): Promise<void> {
    if (this.running.size === 0) return;
    const { store, owner, settings } = this.parts;
    const untilUs = this.clock.nowUs() + settings.leaseMs * 1000;
    // The result does not cover operations that start during the renewal.
    const renewing = new Map(this.running);
    const held = await store.renew(owner, [...renewing.keys()], untilUs);
    const byId = new Map(held.map((row) => [row.id, row]));
    for (const [id, { runner }] of renewing) {
      const row = byId.get(id);
      if (row === undefined || row.lease_epoch !== runner.lease.epoch) runner.stop('lease-lost');
      else if (row.cancel_asked === 1) runner.stop('cancelled');
    }
  }

  /** Runs when this clock was set back, and now and then for the clocks of other processes. */
  private async rewind(): Promise<void> {
    const [nowUs, nowMs] = [this.clock.nowUs(), this.clock.monotonicMs()];
    if (nowUs < this.polledUs || nowMs - this.rewoundMs >= pruneEveryMs) {
      await this.parts.store.rewind(nowUs, this.parts.settings.leaseMs * 1000);
      this.rewoundMs = nowMs;
    }
    this.polledUs = nowUs;
  }

  private async prune(): Promise<void> {
    const nowMs = this.clock.monotonicMs();
    if (nowMs - this.prunedMs < pruneEveryMs) return;
    const beforeUs = this.clock.earliestUs() - this.parts.settings.keepDays * 86_400_000_000;
    const pruned = await this.parts.store.prune(beforeUs, pruneMax);
    if (pruned < pruneMax) this.prunedMs = nowMs;
  }
}
