/** A worker thread's entry point. It opens stores and servers when the main thread calls. */
import { parentPort, workerData } from 'node:worker_threads';
import {
  createLogger,
  createMetrics,
  metricsAsText,
  systemClock,
  systemNet,
  systemRandom,
  ThreadCalls,
  WorkHealth,
} from '#common';
import { prepareCollector, watchIdleMemory } from '#common/system/idle-memory';
import { SharedTransport } from '#common/threads/shared-transport';
import { dataFolder } from '#membership/folder/data-folder';
import { createStores } from './create-stores.ts';
import { deviceWorkerCalls } from './device-workers.ts';
import {
  type ObjectsStart,
  offerCalls,
  type WorkerCalls,
  type WorkerStart,
} from './worker-calls.ts';
import { meterWorker } from './worker-metrics.ts';

const { end, counters, clusterId, name, settings, ...start }: WorkerStart = workerData;
const folder = dataFolder(start.folder);
const file = folder.path('log', 'pileus.log');
const log = createLogger({ level: settings.cloud.logLevel, file }).child({ worker: end.self });
const metrics = createMetrics();
meterWorker(end.self, metrics);
const work = new WorkHealth(log, systemClock);
const system = { clock: systemClock, random: systemRandom, net: systemNet };
const context = { clusterId, name, settings, log, metrics, work, ...system };
const threads = new ThreadCalls(new SharedTransport(end));
const { devices } = createStores(threads, folder, context);

offerCalls<WorkerCalls>(threads, {
  prepareCollector: async () => void prepareCollector(),
  watchIdleMemory: async (shrinksCaches) => void watchIdleMemory(systemClock, { shrinksCaches }),
  metrics: () => metricsAsText(metrics),
  failingWork: async () => work.failing(),
  jobs: async () => work.jobs.list(),
  flushLog: () => new Promise((resolve) => log.flush(() => resolve())),
});
offerCalls(threads, deviceWorkerCalls(threads, devices, context));
threads.offer('openObjects', async (objects: ObjectsStart) => {
  // A storage node does not load the APIs.
  const { openObjectWorker } = await import('./object-worker.ts');
  offerCalls(
    threads,
    await openObjectWorker({ ...objects, threads, counters, folder, devices }, context),
  );
});
parentPort?.postMessage('loaded');
