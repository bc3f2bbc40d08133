/** Gives a process its workers, and reports on all of them. */

import { type FailingWork, KeyedLocks, type Metrics, mergeMetrics, randomHex } from '#common';
import { meterMemory } from '#common/memory/memory-metrics';
import { slowCallsMemory } from '#common/work/slow-calls';
import { areOnHardDisks } from '#membership/disks/examine-disks';
import type { DataFolder } from '#membership/folder/data-folder';
import { nodeJobs } from '#membership/status/jobs';
import type { NodeJob } from '#membership/status/peer-work';
import { sharedByWorkers } from '#objects/containers/shared-by-workers';
import { createMemoryBudget } from '../memory-budget.ts';
import type { ServerContext, WorkerThreads } from '../process/context.ts';
import type { SharedCounters } from '../process/machine.ts';
import { createStores } from './create-stores.ts';
import { watchIdleCores } from './event-loop.ts';
import { createDiskTable } from './process-disks.ts';
import { offerCollection } from './recall-loans.ts';
import { cycling, Scaling } from './scaling.ts';
import type { WorkerCalls } from './worker-calls.ts';
import { SharedListeners, workerShare } from './worker-connections.ts';
import { workerCount, workersMin } from './worker-count.ts';
import { meterWorker, meterWorkerStates } from './worker-metrics.ts';
import { WorkerPool } from './worker-pool.ts';
import { WorkerScaler } from './worker-scaler.ts';

export interface WorkersOptions {
  readonly folder: DataFolder;
  readonly devices: number;
  /** Those that are known before the start. */
  readonly deviceIds?: readonly number[];
  readonly shrinksCaches?: boolean;
}

/** Returns the process's context, which with a single worker is the given one. */
export async function startWorkers(
  context: ServerContext,
  { folder, devices, deviceIds = [], shrinksCaches = false }: WorkersOptions,
  opened: AsyncDisposableStack,
): Promise<ServerContext> {
  const { clusterId, name, settings, log, observers, clock, machine } = context;
  meterWorker(0, context.metrics);
  let { memoryBudget } = context;
  meterMemory(() => memoryBudget, context.metrics);
  const [usual = 1, fewer = 1] = [false, true].map((hasHardDisks) =>
    workerCount(settings, { ...machine, devices, hasHardDisks }),
  );
  const count = fewer < usual && (await areOnHardDisks(folder, deviceIds, machine)) ? fewer : usual;
  if (count === 1) return context;
  const group = machine.openThreads(count);
  if (group === undefined) {
    log.warn({ workers: count }, 'running one worker, because koffi does not load on this system');
    return context;
  }
  // Before anything has used the budget of a sole worker.
  const { pauses } = context.observers;
  memoryBudget = createMemoryBudget({ ...machine, pauses }, { self: 0, count });
  const counters = createCounters(count, randomHex(context.random, 8));
  const start = { counters, clusterId, name, settings, folder: folder.root };
  const pool = new WorkerPool({ group, start, machine, log });
  opened.defer(() => pool.close());
  const { threads } = pool;
  const stores = createStores({ threads, disks: counters.disks }, folder, context);
  offerCollection(threads);
  const turns = new KeyedLocks();
  await pool.addRole<WorkerCalls>({
    join: async (worker, number) => {
      await turns.within('', () => worker.watchIdleMemory(shrinksCaches));
      await stores.join(number);
    },
    mayLeave: async (worker, number) => !stores.hasStoresIn(number) && (await worker.isSettled()),
    leave: async (_, number) => stores.leave(number),
  });
  opened.defer(async () => void (await pool.each((worker: WorkerCalls) => worker.flushLog())));
  const share = workerShare(threads, counters, machine);
  const listeners = new SharedListeners(share, pool, group);
  const { workerIdleMs: idleMs, workerCycleMs } = settings.cloud;
  const limits = { workersMax: count, workersMin: workersMin(settings, count), idleMs };
  const scaler = new WorkerScaler({
    ...limits,
    scaling:
      workerCycleMs > 0 ? cycling(count, workerCycleMs, context.random) : new Scaling(limits),
    pool,
    stores,
    counters,
    clock,
    log,
    observers,
    runningJobs: () =>
      context.work.jobs.list().flatMap(({ name, state }) => (state === 'running' ? name : [])),
    idleCores: watchIdleCores(machine),
    servingChanged: () => listeners.followWeights(),
  });
  await scaler.start(opened);
  meterWorkerStates(context.metrics, () => ({
    configured: count,
    running: threads.running,
    active: threads.active,
    serving: counters.weights.filter((weight) => weight > 0).length,
  }));
  const workers: WorkerThreads = {
    ...share,
    stores,
    each: (call) => pool.each(call),
    addRole: (role) => pool.addRole(role),
    writeTo: (devices) => {
      scaler.devices = devices;
    },
    hold: (worker) => scaler.hold(worker),
    spread: (address, kind) => listeners.spread(address, kind),
    metrics: () => pool.metrics(),
  };
  return { ...context, memoryBudget, workers };
}

function createCounters(workers: number, processId: string): SharedCounters {
  const memory = (length: number) => new SharedArrayBuffer(4 * length);
  const counts = () => ({
    active: new Int32Array(memory(workers)),
    streaming: new Int32Array(memory(workers)),
    work: new Float64Array(memory(2 * workers)),
  });
  return {
    objects: sharedByWorkers(processId),
    iamChanges: new Int32Array(memory(1)),
    weights: new Float32Array(memory(workers)),
    http: counts(),
    devices: counts(),
    disks: createDiskTable(),
    slowCalls: slowCallsMemory(),
  };
}

/** The sum over all workers. */
export async function processMetrics({ metrics, workers }: ServerContext): Promise<Metrics> {
  if (workers === undefined) return metrics;
  return await mergeMetrics(metrics, await workers.metrics());
}

export async function processFailingWork({ work, workers }: ServerContext): Promise<FailingWork[]> {
  const others = (await workers?.each((worker: WorkerCalls) => worker.failingWork())) ?? [];
  return [...work.failing(), ...others.flat()];
}

export async function processJobs(
  { work, workers }: ServerContext,
  node: string,
): Promise<NodeJob[]> {
  const others = (await workers?.each((worker: WorkerCalls) => worker.jobs())) ?? [];
  return nodeJobs(node, [work.jobs.list(), ...others]);
}
