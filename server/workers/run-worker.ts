/** A worker other than the main thread. It opens stores and servers when the main thread calls. */

import { createMetrics, metricsAsText, type Net, ThreadCalls, WorkHealth } from '#common';
import { meterMemory } from '#common/memory/memory-metrics';
import type { HandoverNet } from '#common/threads/socket-handover';
import type { ThreadTransport } from '#common/threads/thread-calls';
import { dataFolder } from '#membership/folder/data-folder';
import type { RowOwnerService } from '#wire';
import { createMemoryBudget } from '../memory-budget.ts';
import type { Machine, WorkerStart } from '../process/machine.ts';
import { createStores } from './create-stores.ts';
import { deviceWorkerCalls } from './device-workers.ts';
import { offerCollection, recallLoans } from './recall-loans.ts';
import { type ObjectsStart, offerCalls, type WorkerCalls } from './worker-calls.ts';
import { connectionCalls, workerShare } from './worker-connections.ts';
import { meterWorker } from './worker-metrics.ts';

/** What a worker takes from the thread that it runs in. */
export interface WorkerThread
  extends Pick<WorkerCalls, 'connect' | 'disconnect' | 'disownMappings' | 'watchIdleMemory'> {
  readonly transport: ThreadTransport;
  /** Its servers bind nothing, and share the main thread's listeners. */
  readonly net: Net & Pick<HandoverNet, 'connections' | 'accept' | 'share' | 'dropAt'>;
  /** The threads that can read this one's memory. */
  borrowers(): readonly number[];
}

export function runWorker(
  { self, counters, clusterId, name, settings, folder: root }: WorkerStart,
  machine: Machine,
  { transport, net, borrowers, ...ofThread }: WorkerThread,
): void {
  const { clock, random } = machine;
  const folder = dataFolder(root, machine);
  const file = folder.path('log', 'pileus.log');
  const work = new WorkHealth(clock);
  const memoryBudget = createMemoryBudget(machine, { self, count: counters.weights.length });
  const log = machine
    .createLogger({ level: settings.cloud.logLevel, file, health: work })
    .child({ worker: self });
  const metrics = createMetrics();
  meterWorker(self, metrics);
  meterMemory(() => memoryBudget, metrics);
  const context = {
    clusterId,
    name,
    settings,
    log,
    metrics,
    work,
    observers: { work },
    machine,
    clock,
    random,
    net,
    memoryBudget,
  };
  const threads = new ThreadCalls(transport);
  const workers = workerShare(threads, counters, machine);
  offerCollection(threads);
  const areLoansReturned = recallLoans(threads, clock);
  // A storage node does not load the APIs.
  const loadObjects = () => import('./object-worker.ts');
  const { devices } = createStores({ threads, disks: counters.disks }, folder, context);

  offerCalls<WorkerCalls>(threads, {
    ...ofThread,
    isWaitingFor: async (worker) => threads.isWaitingFor(worker),
    isSettled: async () =>
      net.connections === 0 &&
      (await areLoansReturned(borrowers())) &&
      !Array.from({ length: threads.count }).some((_, worker) => threads.isWaitingFor(worker)),
    ...connectionCalls(workers, net),
    dropConnectionsAt: async (host) => net.dropAt(host),
    loadObjects: async () => void (await loadObjects()),
    metrics: () => metricsAsText(metrics),
    failingWork: async () => work.failing(),
    jobs: async () => work.jobs.list(),
    flushLog: () => new Promise((resolve) => log.flush(() => resolve())),
  });
  // A member's worker opens its objects before it serves its devices.
  const served: { devices: typeof devices; rowOwner?: RowOwnerService } = { devices };
  offerCalls(threads, deviceWorkerCalls(workers, served, context));
  threads.offer('openObjects', async (objects: ObjectsStart) => {
    const { openObjectWorker } = await loadObjects();
    const parts = { ...objects, workers, folder, devices };
    const { rowOwner, ...calls } = await openObjectWorker(parts, context);
    served.rowOwner = rowOwner;
    offerCalls(threads, calls);
  });
}
