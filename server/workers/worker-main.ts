/** A worker thread's entry point. */
import {
  type MessagePort,
  parentPort,
  receiveMessageOnPort,
  workerData,
} from 'node:worker_threads';
import { disownMappings } from '#common/memory/aligned-region';
import { burstPauseMs, prepareCollector, watchIdleMemory } from '#common/system/idle-memory';
import { loadKoffi } from '#common/system/koffi';
import { SharedTransport } from '#common/threads/shared-transport';
import { HandoverNet } from '#common/threads/socket-handover';
import { runWorker } from './run-worker.ts';
import { systemMachine } from './system-machine.ts';
import type { ThreadStart } from './system-threads.ts';

// The first detached buffer makes V8 discard all optimized code that uses any buffer.
new ArrayBuffer(1).transfer(0);

const { memory, port, ...start }: ThreadStart = workerData;
const machine = systemMachine();
// An upgrade may have replaced koffi. Without it, this thread could not read lent buffers.
const transport = new SharedTransport(start.self, memory, loadKoffi());
transport.connect(0, port);

runWorker(start, machine, {
  transport,
  net: new HandoverNet(),
  borrowers: () => transport.borrowers,
  connect: async () => {
    const peer: [number, MessagePort] = parentPort && receiveMessageOnPort(parentPort)?.message;
    transport.connect(...peer);
  },
  disconnect: async (worker) => transport.disconnect(worker),
  disownMappings: async () => disownMappings(),
  watchIdleMemory: async (shrinksCaches) => {
    prepareCollector();
    // Unless it is kept ready, the thread ends before then, which frees everything.
    watchIdleMemory(machine.clock, { shrinksCaches, pauseMs: 2 * burstPauseMs });
  },
});
parentPort?.postMessage('loaded');
