/** Starts and stops the worker threads of a process. A failed worker ends the process. */
import { Worker } from 'node:worker_threads';
import {
  type FailingWork,
  type Metrics,
  mergeMetrics,
  systemClock,
  ThreadCalls,
  type Undo,
  unlessLate,
} from '#common';
import { connectThreads, SharedTransport } from '#common/threads/shared-transport';
// Workers inherit its counter only if it exists before they start.
import '#common/work/client-calls';
import { watchDescriptors } from '#common/system/open-files';
import type { DataFolder } from '#membership/folder/data-folder';
import { nodeJobs } from '#membership/status/jobs';
import type { NodeJob } from '#membership/status/peer-work';
import type { ServerContext, SharedCounters, WorkerThreads } from '../process/context.ts';
import { createStores } from './create-stores.ts';
import { callsOf, type WorkerCalls, type WorkerStart } from './worker-calls.ts';
import { thisMachine, workerCount } from './worker-count.ts';
import { meterWorker } from './worker-metrics.ts';

export interface WorkersOptions {
  readonly folder: DataFolder;
  readonly devices: number;
  readonly shrinksCaches?: boolean;
}

/** A thread does not end while one of its calls waits for a hung disk. */
const terminateMsMax = 2000;
const blobHoldCounters = 2 ** 16;

/** Returns the process's context, which with a single worker is the given one. */
export async function startWorkers(
  context: ServerContext,
  { folder, devices, shrinksCaches = false }: WorkersOptions,
  opened: Undo,
): Promise<ServerContext> {
  const { clusterId, name, settings, log } = context;
  const descriptors = watchDescriptors(log);
  opened.add(() => descriptors.stop());
  meterWorker(0, context.metrics);
  const count = workerCount(settings, thisMachine(devices));
  const [own, ...ends] = count === 1 ? [] : connectThreads(count);
  if (own === undefined) return context;
  const transport = new SharedTransport(own);
  opened.add(() => transport.close());
  const threads = new ThreadCalls(transport);
  const counters = createCounters(count);
  const common = { counters, clusterId, name, settings, folder: folder.root };
  const started: Worker[] = [];
  opened.add(async () => {
    await unlessLate(
      systemClock,
      terminateMsMax,
      Promise.all(started.map((worker) => worker.terminate())),
    );
  });
  await Promise.all(ends.map((end) => startThread({ ...common, end }, context, started)));
  const workers: WorkerThreads = {
    threads,
    counters,
    stores: createStores(threads, folder, context),
    each: (call) => Promise.all(ends.map(({ self }) => call(callsOf(threads, self)))),
  };
  opened.add(async () => void (await workers.each((worker: WorkerCalls) => worker.flushLog())));
  // One worker at a time, because this briefly sets a V8 flag.
  for (const { self } of ends) await callsOf<WorkerCalls>(threads, self).prepareCollector();
  await workers.each((worker: WorkerCalls) => worker.watchIdleMemory(shrinksCaches));
  log.info({ workers: count }, 'started the workers');
  return { ...context, workers };
}

function createCounters(workers: number): SharedCounters {
  const counters = (length: number) => new Int32Array(new SharedArrayBuffer(4 * length));
  return {
    blobHolds: counters(blobHoldCounters),
    iamChanges: counters(1),
    s3Connections: counters(workers),
    swiftConnections: counters(workers),
  };
}

function startThread(start: WorkerStart, { log }: ServerContext, started: Worker[]): Promise<void> {
  const { self, ports } = start.end;
  const worker = new Worker(new URL('./worker-main.ts', import.meta.url), {
    name: `worker ${self}`,
    workerData: start,
    transferList: ports.filter((port) => port !== undefined),
  });
  started.push(worker);
  return new Promise((resolve, reject) => {
    worker.once('error', reject);
    worker.once('message', () => {
      worker.off('error', reject).once('error', (error) => {
        log.fatal({ err: error, worker: self }, 'a worker failed; ending the process');
        throw error;
      });
      resolve();
    });
  });
}

/** The sum over all workers. */
export async function processMetrics({ metrics, workers }: ServerContext): Promise<Metrics> {
  if (workers === undefined) return metrics;
  return await mergeMetrics(metrics, await workers.each((worker: WorkerCalls) => worker.metrics()));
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
