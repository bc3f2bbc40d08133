/** Runs the scans and tasks that the coordinator assigns, which may be in the same process. */
import { type Clock, Failure, pollUntil } from '#common';
import { fragmentDigests } from '../compare/fragment-digests.ts';
import { replicaDigests } from '../compare/ring-digests.ts';
import type { PartitionRepairer } from '../copy/partition-repairer.ts';
import type { StripeRepairer } from '../copy/stripe-repairer.ts';
import type { IrreparableList } from '../irreparable.ts';
import type { Layout } from '../layout.ts';
import type { RepairCounters } from '../repair-counters.ts';
import { devicesOf, type RepairService, type TaskRequest, type TaskResult } from './protocol.ts';
import type { Throttle } from './throttle.ts';

export interface ExecutorParts {
  readonly layout: Layout;
  readonly clock: Clock;
  readonly tally: RepairCounters;
  readonly throttle: Throttle;
  /** The list that this machine's `Heal` maintains. */
  readonly irreparable: IrreparableList;
  readonly partitions: PartitionRepairer;
  readonly stripes: StripeRepairer;
  readonly scrubbedUs: () => Record<string, number>;
}

/** Well above what one coordinator sends, because the tasks of a dead coordinator keep running. */
const tasksMax = 256;
const mapWaitMsMax = 3000;
const mapWaitStepMs = 50;

export class Executor {
  readonly service: RepairService;
  private readonly parts: ExecutorParts;
  private readonly running = new Map<string, { stop: AbortController; ended: Promise<unknown> }>();
  private isClosed = false;

  constructor(parts: ExecutorParts) {
    const { layout, clock, tally, throttle, irreparable } = parts;
    const startedUs = clock.nowUs();
    this.parts = parts;
    this.service = {
      report: async ({ epoch, limits }) => {
        if (limits !== undefined) throttle.follow(limits);
        const polling = { clock, everyMs: mapWaitStepMs, limitMs: mapWaitMsMax };
        await pollUntil(polling, () => layout.settledEpoch >= epoch);
        return {
          startedUs,
          epoch: layout.settledEpoch,
          counters: tally.shared(),
          irreparable: irreparable.list(),
          scrubbedUs: parts.scrubbedUs(),
          share: throttle.ownShare,
        };
      },
      replicaDigests: (scan) => replicaDigests(layout, scan),
      fragmentDigests: (scan) => fragmentDigests(layout, scan),
      run: (request) => this.run(request),
      cancel: async ({ id }) => {
        this.running.get(id)?.stop.abort(refusal('it was cancelled'));
        return null;
      },
    };
  }

  async close(): Promise<void> {
    this.isClosed = true;
    const tasks = [...this.running.values()];
    for (const { stop } of tasks) stop.abort(refusal('the replicator is stopping'));
    await Promise.allSettled(tasks.map(({ ended }) => ended));
  }

  private async run({ id, epoch, limits, task }: TaskRequest): Promise<TaskResult> {
    const { layout, throttle, partitions, stripes } = this.parts;
    if (this.isClosed) throw refusal('the replicator is stopping');
    if (epoch !== layout.epoch) throw refusal('the machine follows another ring');
    if (this.running.size >= tasksMax) throw refusal('the machine has too many');
    // Invariant: every device that the coordinator counts on is compared.
    const devices = devicesOf(task);
    if (layout.peersOf(devices).length < devices.length) throw refusal('a device is unknown');
    throttle.follow(limits);
    const stop = new AbortController();
    const signal = AbortSignal.any([stop.signal, layout.signal]);
    const ended =
      task.kind === 'replicas' ? partitions.repair(task, signal) : stripes.repair(task, signal);
    this.running.set(id, { stop, ended });
    try {
      const result = await ended;
      signal.throwIfAborted();
      return result;
    } finally {
      this.running.delete(id);
    }
  }
}

function refusal(why: string): Failure {
  const message = `A repair task was not completed, because ${why}. Another machine or the next pass repeats it`;
  return new Failure('busy', 'repair-task-refused', message);
}
