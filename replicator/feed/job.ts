/**
 * Sends one container to one destination. A name comes from the feed, from the backlog, or through
 * the backlog from a scan.
 *
 * Invariant: a change that the destination lacks is in memory, in the backlog or ahead of the scan,
 * each with a time before its acknowledgement. The oldest of these times is the job's progress, so
 * lag is never understated.
 */

import { setMaxListeners } from 'node:events';
import { inParallel } from '#common';
import type {
  Container,
  FeedConsumer,
  FeedDestination,
  JobProgress,
  ObjectContext,
} from '#objects';
import type { StoredRow } from '#quorum';
import { Backlog } from './backlog.ts';
import { allJobs, type Scan, scanRow } from './feed-rows.ts';
import { JobFailures, wholeJob } from './job-failures.ts';

interface JobOptions {
  readonly id: string;
  readonly container: Container;
  readonly consumer: FeedConsumer;
  readonly destination: FeedDestination;
  readonly scan: Scan | undefined;
  /** The job's progress, as the last follower reported it. */
  readonly throughUs: number;
  readonly pollMs: number;
}

interface Change {
  readonly name: string;
  readonly sinceUs: number;
  readonly round: number;
}

/** Stands for the container's own row. No object has this name. */
export const settingsName = '\0';
const restMsMax = 30_000;
const savesInFlightMax = 32;

export class Job {
  readonly id: string;
  destination: FeedDestination;
  private readonly context: ObjectContext;
  private readonly options: JobOptions;
  private readonly backlog: Backlog;
  private readonly failures: JobFailures;
  private readonly stopped = new AbortController();
  /** Neither sent nor in the backlog; the oldest first. */
  private readonly changes = new Set<Change>();
  /** The changes that are not being sent. */
  private readonly waiting = new Map<string, Change>();
  private readonly sending = new Map<string, Promise<void>>();
  private readonly tasks = new Map<string, Promise<void>>();
  private onSent: (() => void) | undefined;
  private fromBacklog = 0;
  private round = 0;
  private scan: Scan | undefined;
  private scanSinceUs: number;

  constructor(context: ObjectContext, options: JobOptions) {
    const { container, consumer } = options;
    this.context = context;
    this.options = options;
    this.id = options.id;
    this.destination = options.destination;
    this.scan = options.scan;
    this.scanSinceUs = options.throughUs;
    this.backlog = new Backlog(context, options);
    const subject = `container ${container.account}/${container.name}`;
    const work = { name: consumer.name, remedy: consumer.remedy, subject, dependsOnProject: true };
    this.failures = new JobFailures(context, work, options.pollMs);
    setMaxListeners(0, this.stopped.signal);
  }

  get unsaved(): number {
    return this.changes.size;
  }

  add(name: string, sinceUs: number): void {
    const { send, sendSettings } = this.destination;
    if (this.waiting.has(name) || (name === settingsName ? sendSettings : send) === undefined)
      return;
    const change = { name, sinceUs, round: this.round };
    this.changes.add(change);
    this.waiting.set(name, change);
  }

  /** Starts the tasks that are due. Does nothing until the feed has an epoch. */
  tick(epoch: string, feedThroughUs: number): void {
    if (epoch === '') return;
    const startedUs = this.context.clock.latestUs();
    const { scan, destination, failures, backlog } = this;
    const auditUs = (destination.auditMs ?? Number.POSITIVE_INFINITY) * 1000;
    const isAudit = scan?.epoch === epoch;
    if (!isAudit || (scan.after === undefined && Math.abs(startedUs - scan.startedUs) > auditUs)) {
      this.scanSinceUs = this.throughUs(feedThroughUs);
      this.scan = { epoch, after: '', isAudit, startedUs };
    }
    this.sendWaiting();
    if (!backlog.isEmpty) this.start('count', () => this.count());
    if (failures.isPaused) return;
    if (this.scan?.after !== undefined) this.start('scan', () => this.scanAll());
    else if (backlog.isEmpty && this.changes.size === 0) failures.clear();
    if (!backlog.isEmpty) this.start('drain', () => this.drain());
  }

  endRound(): void {
    this.round += 1;
  }

  /** Moves what is left of ended rounds to the backlog. */
  async save(): Promise<void> {
    const left = [...this.changes].filter(({ round }) => round < this.round);
    await inParallel(left, savesInFlightMax, async (change) => {
      if (!this.changes.has(change) || this.stopped.signal.aborted) return;
      // From here on a new change of the name must not count as covered by this change.
      const wasWaiting =
        this.waiting.get(change.name) === change && this.waiting.delete(change.name);
      await this.backlog.add(change.name, change.sinceUs).catch((error: unknown) => {
        if (wasWaiting) this.requeue(change);
        throw error;
      });
      this.changes.delete(change);
    });
  }

  /** Undefined if the job has caught up with the feed. */
  progress(feedThroughUs: number): JobProgress | undefined {
    if (this.changes.size === 0 && this.backlog.isEmpty && !this.isBehindScan) return undefined;
    const { account, name } = this.options.container;
    return {
      id: this.id,
      account,
      name,
      throughUs: this.throughUs(feedThroughUs),
      pendingObjects: this.backlog.totals.rows + this.changes.size,
      pendingBytes: this.backlog.totals.bytes,
      errors: this.failures.list(),
    };
  }

  async stop(): Promise<void> {
    this.stopped.abort();
    await Promise.all([...this.tasks.values(), ...this.sending.values()]);
    this.failures.clear();
  }

  private get isBehindScan(): boolean {
    return this.scan === undefined || (this.scan.after !== undefined && !this.scan.isAudit);
  }

  private throughUs(feedThroughUs: number): number {
    const [oldest] = this.changes;
    const scanUs = this.isBehindScan ? this.scanSinceUs : feedThroughUs;
    return Math.min(feedThroughUs, oldest?.sinceUs ?? feedThroughUs, this.backlog.sinceUs, scanUs);
  }

  /** Applies to new changes and to the backlog separately, so that neither starves. */
  private get inFlightMax(): number {
    if (this.failures.isPaused || this.stopped.signal.aborted) return 0;
    return this.failures.isProbing ? 1 : this.destination.inFlightMax;
  }

  private sendWaiting(): void {
    for (const [name, change] of this.waiting) {
      if (this.sending.size - this.fromBacklog >= this.inFlightMax) return;
      if (this.sending.has(name) || !this.failures.isDue(name)) continue;
      this.waiting.delete(name);
      void this.send(name, async () => this.changes.delete(change)).then(() =>
        this.requeue(change),
      );
    }
  }

  /** Queues an unsent change again. If a later change for its name waits, `save` handles it. */
  private requeue(change: Change): void {
    if (!this.changes.has(change)) return;
    if (!this.waiting.has(change.name)) this.waiting.set(change.name, change);
  }

  /** Never rejects. */
  private send(name: string, done: () => Promise<unknown>, isFromBacklog = false): Promise<void> {
    const { destination, stopped } = this;
    const sent = this.attempt(name, async () => {
      await (name === settingsName
        ? destination.sendSettings?.(stopped.signal)
        : destination.send?.(name, stopped.signal, isFromBacklog));
      await done();
    }).then(() => {
      this.sending.delete(name);
      this.sendWaiting();
    });
    this.sending.set(name, sent);
    return sent;
  }

  private async drain(): Promise<void> {
    const { clock } = this.context;
    const startedMs = clock.monotonicMs();
    let hasSent = false;
    for await (const row of this.backlog.pass()) {
      while (this.inFlightMax > 0 && this.fromBacklog >= this.inFlightMax)
        await new Promise<void>((resolve) => {
          this.onSent = resolve;
        });
      if (this.inFlightMax === 0) return;
      if (this.sending.has(row.sort) || !this.failures.isDue(row.sort)) continue;
      hasSent = true;
      void this.sendRow(row);
    }
    // A backlog in which nothing is due is listed a tenth of the time at most.
    const restMs = Math.min(9 * (clock.monotonicMs() - startedMs), restMsMax);
    if (!hasSent && !this.backlog.isEmpty) await clock.sleep(restMs, this.stopped.signal);
  }

  private async sendRow(row: StoredRow): Promise<void> {
    const startedUs = this.context.clock.latestUs();
    this.fromBacklog += 1;
    await this.send(row.sort, () => this.backlog.remove(row, startedUs), true);
    this.fromBacklog -= 1;
    this.onSent?.();
  }

  private async count(): Promise<void> {
    await this.backlog.count();
    await this.context.clock.sleep(10 * this.options.pollMs, this.stopped.signal);
  }

  private async scanAll(): Promise<void> {
    const { tables, clock } = this.context;
    for (let { scan } = this; scan?.after !== undefined; { scan } = this) {
      const startedMs = clock.monotonicMs();
      const { names, next } = await this.destination.scan(scan.after, this.stopped.signal);
      await inParallel(names, savesInFlightMax, (name) => this.backlog.add(name, this.scanSinceUs));
      this.stopped.signal.throwIfAborted();
      const { after: _, ...ended } = scan;
      const advanced = next === undefined ? ended : { ...scan, after: next };
      await tables.put({ ...allJobs, sort: this.id }, scanRow.encode(advanced), { frees: true });
      if (this.scan === scan) this.scan = advanced;
      const restMs = scan.isAudit ? 3 * (clock.monotonicMs() - startedMs) : 0;
      await clock.sleep(restMs, this.stopped.signal);
    }
  }

  private start(task: string, run: () => Promise<void>): void {
    const name = wholeJob + task;
    if (this.tasks.has(task) || !this.failures.isDue(name)) return;
    this.tasks.set(
      task,
      this.attempt(name, run).finally(() => this.tasks.delete(task)),
    );
  }

  private async attempt(name: string, run: () => Promise<void>): Promise<void> {
    try {
      await run();
      this.failures.succeeded(name);
    } catch (error) {
      if (!this.stopped.signal.aborted)
        this.failures.failed(name, error, this.destination.retryMsMax);
    }
  }
}
