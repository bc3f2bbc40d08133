/**
 * Assigns partitions to machines, those with the fewest copies first.
 *
 * A partition goes to the least loaded machine that holds its data. If that fails, the next holder
 * takes over, then a target's machine, and last the coordinator. A holder that cannot reach a
 * device hands over to the target's machine, since the others may not have reconnected either.
 */
import { type Clock, isFailure } from '#common';
import type { Layout } from '../layout.ts';
import type { Machine, Machines } from './machines.ts';
import { devicesOf, type Task, type TaskResult } from './protocol.ts';

export interface Job {
  readonly task: Task;
  /** How many more devices can fail without data loss. */
  readonly spare: number;
  readonly sources: readonly number[];
  readonly targets: readonly number[];
  /** The job restores redundancy or frees space. Other jobs run one at a time on a machine. */
  readonly isUrgent: boolean;
  /** The machine pauses for this multiple of the time that the job took. */
  readonly restRatio: number;
  done(result: TaskResult): void;
}

interface Entry {
  readonly job: Job;
  readonly signal: AbortSignal;
  readonly failedOn: Set<Machine>;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
  /** The first kind of machine that may run the job. */
  runsOn: 'holder' | 'target' | 'coordinator';
}

/** Tasks run concurrently, so that no disk idles during the last rows of one partition. */
const tasksPerMachineMax = 16;
/** Each sender has its own `copiesInFlightMax`, so these bound the load on a target. */
const tasksPerTargetDeviceMax = 8;
const tasksPerTargetMachineMax = 24;
/** How many waiting jobs are passed over to find one whose devices are free. */
const lookAheadMax = 512;
const restMsMax = 60_000;

export class Scheduler {
  private readonly machines: Machines;
  private readonly layout: Layout;
  private readonly clock: Clock;
  /** Sorted with the most urgent last. */
  private waiting: Entry[] = [];
  private readonly running = new Counts<Machine>();
  private readonly routine = new Counts<Machine>();
  private readonly deviceLoad = new Counts<number>();
  private readonly machineLoad = new Counts<Machine>();
  /** Jobs sent and received since the scheduler was last idle. */
  private readonly assigned = new Counts<Machine>();

  constructor(parts: { machines: Machines; layout: Layout; clock: Clock }) {
    this.machines = parts.machines;
    this.layout = parts.layout;
    this.clock = parts.clock;
  }

  /** Resolves when `done` was called for every job. After a failure, `done` is not called again. */
  async runAll(jobs: readonly Job[], outer: AbortSignal): Promise<void> {
    outer.throwIfAborted();
    const failed = new AbortController();
    const signal = AbortSignal.any([outer, failed.signal]);
    if (this.waiting.length === 0 && this.running.isEmpty) this.assigned.clear();
    const ends = jobs.map((job) => {
      const { promise, resolve, reject } = Promise.withResolvers<void>();
      const failedOn = new Set<Machine>();
      this.waiting.push({ job, signal, resolve, reject, failedOn, runsOn: 'holder' });
      for (const machine of this.machinesOf(job.targets)) this.assigned.add(machine, 1);
      return promise;
    });
    this.waiting.sort(
      ({ job: a }, { job: b }) => b.spare - a.spare || b.task.partition - a.task.partition,
    );
    const drop = () => {
      for (const entry of this.waiting) if (entry.signal === signal) entry.reject(signal.reason);
      this.waiting = this.waiting.filter((entry) => entry.signal !== signal);
    };
    signal.addEventListener('abort', drop);
    try {
      this.dispatch();
      await Promise.all(ends);
    } catch (error) {
      failed.abort(error);
      throw error;
    } finally {
      signal.removeEventListener('abort', drop);
    }
  }

  private dispatch(): void {
    let passed = 0;
    for (let at = this.waiting.length - 1; at >= 0 && passed < lookAheadMax; at--) {
      const entry = this.waiting[at];
      const machine = entry && this.choose(entry);
      if (entry === undefined || machine === undefined) passed += 1;
      else {
        this.waiting.splice(at, 1);
        void this.run(entry, machine);
      }
    }
  }

  /** Undefined while the job has to wait. */
  private choose({ job, failedOn, runsOn }: Entry): Machine | undefined {
    const { machines } = this;
    if (!machines.isAlone && this.isTargetBusy(job)) return undefined;
    const canRun = (machine: Machine) =>
      !failedOn.has(machine) &&
      !machine.cannotReach.some((device) => devicesOf(job.task).includes(device));
    const among = (devices: readonly number[]) =>
      runsOn === 'coordinator' ? [] : this.machinesOf(devices).filter(canRun);
    const holders = runsOn === 'holder' ? among(job.sources) : [];
    const near = holders.length > 0 ? holders : among(job.targets);
    const isParallel =
      job.isUrgent || this.layout.peersOf(job.targets).some(({ isDistant }) => isDistant);
    const free = (near.length > 0 ? near : [machines.self]).filter(
      (one) =>
        this.running.of(one) < tasksPerMachineMax && (isParallel || this.routine.of(one) === 0),
    );
    const offset = job.task.partition % Math.max(1, free.length);
    return [...free.slice(offset), ...free.slice(0, offset)].reduce<Machine | undefined>(
      (best, one) => (best && this.assigned.of(best) <= this.assigned.of(one) ? best : one),
      undefined,
    );
  }

  private isTargetBusy({ targets }: Job): boolean {
    return (
      targets.some((device) => this.deviceLoad.of(device) >= tasksPerTargetDeviceMax) ||
      this.machinesOf(targets).some((one) => this.machineLoad.of(one) >= tasksPerTargetMachineMax)
    );
  }

  private async run(entry: Entry, machine: Machine): Promise<void> {
    const { job, signal } = entry;
    const receivers = this.machinesOf(job.targets);
    const count = (by: 1 | -1) => {
      this.running.add(machine, by);
      if (!job.isUrgent) this.routine.add(machine, by);
      for (const device of job.targets) this.deviceLoad.add(device, by);
      for (const receiver of receivers) this.machineLoad.add(receiver, by);
    };
    const isOwn = machine === this.machines.self;
    count(1);
    this.assigned.add(machine, 1);
    try {
      const startedMs = this.clock.monotonicMs();
      const result = await this.machines.run(machine, job.task, signal);
      signal.throwIfAborted();
      const isRepeated = result.needsCoordinator && !isOwn;
      if (isRepeated) await this.handOver(entry, machine);
      else job.done(result);
      const restMs = (this.clock.monotonicMs() - startedMs) * job.restRatio;
      if (restMs > 1) await this.clock.sleep(Math.min(restMs, restMsMax), signal);
      signal.throwIfAborted();
      if (isRepeated) this.waiting.push(entry);
      else entry.resolve();
    } catch (error) {
      entry.failedOn.add(machine);
      if (isOwn || signal.aborted || !isFailure(error)) entry.reject(error);
      else this.waiting.push(entry);
    } finally {
      count(-1);
      this.dispatch();
    }
  }

  private async handOver(entry: Entry, machine: Machine): Promise<void> {
    const { targets } = entry.job;
    const isLast = entry.runsOn !== 'holder' || this.machinesOf(targets).includes(machine);
    entry.runsOn = isLast ? 'coordinator' : 'target';
    // A machine that has just restarted accepts tasks from its first report on.
    if (!isLast && this.machinesOf(targets).length === 0) await this.machines.pollAfresh();
  }

  private machinesOf(devices: readonly number[]): Machine[] {
    return [...new Set(devices.flatMap((device) => this.machines.find(device) ?? []))];
  }
}

class Counts<Key> {
  private readonly counts = new Map<Key, number>();

  get isEmpty(): boolean {
    return this.counts.size === 0;
  }

  of(key: Key): number {
    return this.counts.get(key) ?? 0;
  }

  add(key: Key, by: number): void {
    const count = this.of(key) + by;
    if (count === 0) this.counts.delete(key);
    else this.counts.set(key, count);
  }

  clear(): void {
    this.counts.clear();
  }
}
