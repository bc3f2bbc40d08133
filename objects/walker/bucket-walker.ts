/**
 * Runs background work over buckets. A job supplies a queue of tasks, and a function for one page.
 *
 * 1. A round lists the queue, and gives each task one visit. An unfinished task stays open, and the
 *    open tasks are visited round-robin, also during later rounds.
 * 2. A visit reads the task's stored position, opens its bucket, processes a page, and stores the
 *    next position. A page may be visited again, after a crash or by another member.
 * 3. A task that fails keeps its position. It is reported, left out of the round, and tried again.
 */
import {
  type BackgroundWork,
  type Clock,
  isFailure,
  type JobOptions,
  type Logger,
  messageOf,
  type RoundProgress,
  type StepOutcome,
  startJob,
  unlessLate,
  type WakeableJob,
  type WorkObservers,
} from '#common';
import type { ContainerName } from '../containers/container-name.ts';
import type { Container, ContainerService } from '../containers/container-service.ts';

export interface BucketTask {
  /** Unique in its queue. */
  readonly key: string;
  readonly bucket: ContainerName;
}

/** Reports what was left out. The work goes on, and counts as failing. */
export type Skipped = (what: string, error: unknown) => void;

export interface TaskQueue<Position> {
  /** The walker resumes the listing only after it has visited the yielded task. */
  list(skipped: Skipped): AsyncIterable<BucketTask>;
  /** Undefined if the task has ended or was cancelled. */
  read(task: BucketTask): Promise<Position | undefined>;
  /** Undefined removes the task. The call must not revive a task that was cancelled meanwhile. */
  advance(task: BucketTask, from: Position, to: Position | undefined): Promise<void>;
  /**
   * The ID of the bucket that the position belongs to. A later bucket of the same name has another
   * ID.
   */
  containerIdOf(position: Position): string | undefined;
  progress(unfinished: readonly Position[]): RoundProgress;
}

export interface Visit {
  /** The bucket with its present settings. */
  readonly container: Container;
  /** The job stops, or the task was cancelled. A long page then ends early. */
  readonly isOver: () => boolean;
  readonly skipped: Skipped;
  /** Like throwing the error, except that the position which the visit returns is stored. */
  readonly pause: (error: unknown) => void;
}

export interface BucketJob<Position>
  extends Pick<BackgroundWork, 'name' | 'remedy' | 'dependsOnProject'> {
  /** The pause between rounds. */
  readonly everyMs: number;
  readonly queue: TaskQueue<Position>;
  /** Returns the next position, undefined at the end, or `position` itself to wait for a round. */
  visit(visit: Visit, position: Position): Promise<Position | undefined>;
  /** Called if no bucket has the task's name. */
  onMissing?(bucket: ContainerName): Promise<void>;
}

export interface WalkerParts {
  readonly objects: { readonly containers: Pick<ContainerService, 'open' | 'forget'> };
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
}

export type WalkerPace = Pick<JobOptions, 'restRatio' | 'isPaused' | 'isPoll'>;

interface Trouble<Position> {
  readonly error: Error;
  readonly round: number;
  /** The task that could not go on. Undefined if something was only skipped. */
  readonly task: BucketTask | undefined;
  readonly position: Position | undefined;
}

/** A step takes further tasks of the round until one of these limits is reached. */
const stepTasksMax = 100;
const stepMsMax = 200;
const openMax = 1_000;
const troublesMax = 1_000;
const retryMs = 15_000;
const interruptMsMax = 10_000;
/** These codes pause a job in `status`, and do not make the cloud unhealthy. */
const waitingCodes = new Set(['no-headroom', 'code-unavailable']);
/**
 * A project can cause these failures: by its quota, its versioning, or its backlog of
 * notifications.
 */
const projectCodes = new Set(['quota-exceeded', 'restore-refused', 's3-slow-down']);

export class BucketWalker<Position> implements BackgroundWork {
  readonly name: string;
  readonly remedy?: string;
  readonly dependsOnProject?: boolean;
  private readonly parts: WalkerParts;
  private readonly bucketJob: BucketJob<Position>;
  /** The unfinished tasks by key. The first task is visited next. */
  private readonly open = new Map<string, { task: BucketTask; position: Position }>();
  /** Failures by bucket, so that the bucket's other tasks are not tried in vain. */
  private readonly troubles = new Map<string, Trouble<Position>>();
  private listing: AsyncIterator<BucketTask> | Iterator<BucketTask> | undefined;
  /** The listing has only the tasks that failed. */
  private isRetry = false;
  private round = 0;
  private dueMs = 0;
  private retryAtMs = 0;
  private current: { key: string; isInterrupted: boolean; ended: Promise<void> } | undefined;
  private running: WakeableJob | undefined;

  constructor(parts: WalkerParts, job: BucketJob<Position>) {
    this.name = job.name;
    this.parts = parts;
    this.bucketJob = job;
    if (job.remedy !== undefined) this.remedy = job.remedy;
    if (job.dependsOnProject === true) this.dependsOnProject = true;
  }

  start(pace: WalkerPace): Pick<WakeableJob, 'stop'> {
    const { clock, log, observers } = this.parts;
    const { everyMs } = this.bucketJob;
    const idleMs = () => (this.failed().length > 0 ? Math.min(everyMs, retryMs) : everyMs);
    this.running = startJob(this, { ...pace, clock, log, observers, idleMs });
    return this.running;
  }

  /** Begins a round soon, for a new task. */
  wake(): void {
    this.dueMs = 0;
    this.running?.wake();
  }

  /** Ends the visit to a cancelled task, and waits until the visit has stored its outcome. */
  async interrupt(key: string): Promise<void> {
    const { current: visit } = this;
    if (visit?.key === key) {
      visit.isInterrupted = true;
      await unlessLate(this.parts.clock, interruptMsMax, visit.ended);
    }
    this.wake();
  }

  get lastError(): Error | undefined {
    return [...this.troubles.values()].find((one) => !isWaiting(one))?.error;
  }

  progress(): RoundProgress | undefined {
    const failed = this.failed();
    const isRunning = this.open.size > 0 || (this.listing !== undefined && !this.isRetry);
    if (!isRunning && failed.length === 0) return undefined;
    const positions = [...this.open.values(), ...failed].flatMap(({ position }) => position ?? []);
    const progress = this.bucketJob.queue.progress(positions);
    return isRunning ? progress : { ...progress, pausedBecause: failed[0]?.error.message };
  }

  async step(signal: AbortSignal): Promise<StepOutcome> {
    const { clock } = this.parts;
    this.listing ??= this.beginListing();
    const [first] = this.open.values();
    if (first !== undefined) {
      this.sendToBack(first.task.bucket.account);
      await this.visitTask(first.task, signal);
    }
    const untilMs = clock.monotonicMs() + stepMsMax;
    for (let count = 0; count < stepTasksMax && this.open.size < openMax; count++) {
      const task = await this.nextListed();
      if (task === undefined) break;
      const trouble = this.troubles.get(nameOf(task));
      const hasFailed = !this.isRetry && trouble?.task && trouble.round === this.round;
      if (!hasFailed && !this.open.has(task.key)) await this.visitTask(task, signal);
      if (signal.aborted || clock.monotonicMs() >= untilMs) break;
    }
    return this.listing !== undefined || this.open.size > 0 || this.dueMs === 0 ? 'busy' : 'idle';
  }

  /** Fair queuing: each project gets an equal share of visits, however many tasks it has. */
  private sendToBack(account: string): void {
    for (const [key, entry] of [...this.open])
      if (entry.task.bucket.account === account && this.open.delete(key)) this.open.set(key, entry);
  }

  private failed(): Trouble<Position>[] {
    return [...this.troubles.values()].filter(({ task }) => task !== undefined);
  }

  private beginListing(): typeof this.listing {
    const nowMs = this.parts.clock.monotonicMs();
    const failed = this.failed().flatMap(({ task }) => task ?? []);
    const hasRested = this.open.size === 0;
    this.isRetry = nowMs < this.dueMs && failed.length > 0;
    if (this.isRetry) return hasRested || nowMs >= this.retryAtMs ? failed.values() : undefined;
    if (!hasRested && nowMs < this.dueMs) return undefined;
    this.round += 1;
    this.dueMs = Number.POSITIVE_INFINITY;
    const skipped: Skipped = (what, error) => this.report(what, { what, error });
    return this.bucketJob.queue.list(skipped)[Symbol.asyncIterator]();
  }

  private async nextListed(): Promise<BucketTask | undefined> {
    const { listing } = this;
    if (listing === undefined) return undefined;
    this.listing = undefined;
    const next = await Promise.resolve(listing.next()).catch((error: unknown) => {
      this.dueMs = 0;
      throw error;
    });
    if (next.done !== true) {
      this.listing = listing;
      return next.value;
    }
    const nowMs = this.parts.clock.monotonicMs();
    this.retryAtMs = nowMs + retryMs;
    if (this.isRetry) return undefined;
    this.dueMs = Math.min(this.dueMs, nowMs + this.bucketJob.everyMs);
    for (const [name, { round }] of this.troubles)
      if (round < this.round) this.troubles.delete(name);
    return undefined;
  }

  private async visitTask(task: BucketTask, signal: AbortSignal): Promise<void> {
    const { queue } = this.bucketJob;
    const name = nameOf(task);
    const ended = Promise.withResolvers<void>();
    const visit = { key: task.key, isInterrupted: false, ended: ended.promise };
    const pauses: unknown[] = [];
    let position: Position | undefined;
    this.current = visit;
    this.open.delete(task.key);
    try {
      const from = await queue.read(task);
      position = from;
      if (from !== undefined) {
        position = await this.visitBucket(task, from, {
          isOver: () => signal.aborted || visit.isInterrupted,
          skipped: (what, error) => this.report(name, { what, error }),
          pause: (error) => pauses.push(error),
        });
        if (position !== from) await queue.advance(task, from, position);
      }
      if (pauses.length > 0) throw pauses[0];
      if (position !== undefined && position !== from) this.open.set(task.key, { task, position });
      if (this.troubles.get(name)?.task?.key !== task.key) return;
      this.troubles.delete(name);
      // The round has left out the bucket's other tasks, and perhaps more failures than were kept.
      if (this.isRetry) this.dueMs = 0;
    } catch (error) {
      if (signal.aborted) throw error;
      this.report(name, { what: `bucket ${task.bucket.name}`, error, task, position });
    } finally {
      this.current = undefined;
      ended.resolve();
    }
  }

  private async visitBucket(
    { bucket }: BucketTask,
    position: Position,
    visit: Omit<Visit, 'container'>,
  ) {
    const { bucketJob: job } = this;
    const { containers } = this.parts.objects;
    // The settings that gave the bucket its task may be newer than the cached settings.
    containers.forget(bucket.account, bucket.name);
    const container = await containers.open(bucket.account, bucket.name).catch(async (error) => {
      if (!isFailure(error, 'missing')) throw error;
      await job.onMissing?.(bucket);
      return undefined;
    });
    const id = job.queue.containerIdOf(position) ?? container?.id;
    if (container === undefined || container.id !== id) return undefined;
    return await job.visit({ ...visit, container }, position);
  }

  /**
   * Only the first thing that a round skips in a bucket is kept. A repeated error is logged once.
   */
  private report(name: string, { what, error: cause, task, position }: Report<Position>): void {
    const { troubles, round } = this;
    const before = troubles.get(name);
    if (before === undefined ? troubles.size >= troublesMax : !task && before.round === round)
      return;
    const error = new Error(`${what}: ${messageOf(cause)}`, { cause });
    troubles.set(name, { error, round, task, position });
    if (before?.error.message === error.message) return;
    const facts = { worker: this.name, account: task?.bucket.account, what };
    const message = 'background work on a bucket failed, and will be tried again';
    if (isFailure(cause) && cause.kind !== 'bug')
      this.parts.log.warn({ ...facts, reason: cause.message }, message);
    else this.parts.log.error({ ...facts, err: cause }, message);
  }
}

interface Report<Position> extends Partial<Pick<Trouble<Position>, 'task' | 'position'>> {
  readonly what: string;
  readonly error: unknown;
}

const nameOf = ({ bucket }: BucketTask): string => `${bucket.account}/${bucket.name}`;

const isWaiting = ({ task, error: { cause } }: Trouble<unknown>): boolean =>
  isFailure(cause) &&
  (projectCodes.has(cause.code) || (task !== undefined && waitingCodes.has(cause.code)));
