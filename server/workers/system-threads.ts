/** Runs workers in threads of Node.js, whose entry point is `worker-main.ts`. */
// Workers inherit these counters only if they exist before the threads start.
import '#common/work/client-calls';
import '#common/work/failed-reads';
import { MessageChannel, type MessagePort, Worker } from 'node:worker_threads';
import { unmap } from '#common/memory/aligned-region';
import { returnFreeMemory } from '#common/system/free-memory';
import { prepareCollector } from '#common/system/idle-memory';
import { findKoffi } from '#common/system/koffi';
import {
  createThreadMemory,
  SharedTransport,
  type ThreadMemory,
} from '#common/threads/shared-transport';
import { divertConnections } from '#common/threads/socket-handover';
import type { Threads, WorkerStart } from '../process/machine.ts';
import { checkAddressSpace } from './worker-count.ts';

export interface ThreadStart extends WorkerStart {
  readonly memory: ThreadMemory;
  /** To the main thread. */
  readonly port: MessagePort;
}

/** Undefined without koffi, which passes connections and buffers between threads. */
export function openSystemThreads(count: number): Threads | undefined {
  if (findKoffi() === undefined) return undefined;
  const memory = createThreadMemory(count);
  const transport = new SharedTransport(0, memory);
  const workers = new Map<number, Worker>();
  // It briefly sets a V8 flag, so threads take turns: this one now, the others as they join.
  prepareCollector();
  return {
    transport,
    spawn: async (start, failed) => {
      checkAddressSpace(start.self + 1);
      const { port1, port2: port } = new MessageChannel();
      const worker = new Worker(new URL('./worker-main.ts', import.meta.url), {
        name: `worker ${start.self}`,
        workerData: { ...start, memory, port } satisfies ThreadStart,
        transferList: [port],
      });
      transport.connect(start.self, port1);
      await new Promise((resolve, reject) => worker.once('error', reject).once('message', resolve));
      workers.set(start.self, worker.once('error', failed));
      return {
        busyMs: () => worker.performance.eventLoopUtilization().active,
        terminate: async (disowned) => {
          await worker.terminate();
          if (disowned === undefined) return;
          unmap(disowned);
          returnFreeMemory();
        },
      };
    },
    link: (one, other) => {
      const { port1, port2 } = new MessageChannel();
      workers.get(one)?.postMessage([other, port1], [port1]);
      workers.get(other)?.postMessage([one, port2], [port2]);
    },
    disconnect: (worker) => {
      workers.delete(worker);
      transport.disconnect(worker);
    },
    divert: divertConnections,
    close: () => transport.close(),
  };
}
