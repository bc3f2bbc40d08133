/** Imitates worker threads within one thread. The real pool and scaler start and end them. */
import { type Clock, giveBack, type Random } from '#common';
import { MessageDecoder } from '#common/threads/message-codec';
import type { ThreadTransport } from '#common/threads/thread-calls';
import type { Machine, Threads } from '#server/process/machine';
import { runWorker } from '#server/workers/run-worker';
import { type Endpoint, listenerKey } from './network.ts';
import type { SimulatedNet } from './sockets.ts';

/** The main thread or a worker. */
interface Thread extends Clock {
  /** The address of its machine. */
  readonly host: string;
  readonly net: SimulatedNet;
  readonly machine: Machine;
  end(how: 'exit'): void;
}

export function simulatedThreads(main: Thread, count: number, start: () => Thread): Threads {
  const { random } = main.machine;
  const sizes = Int32Array.of(1, 1, 1);
  const decoder = new MessageDecoder();
  const inboxes = new Map<number, { thread: Thread; receive(message: unknown): void }>();
  /** The connections that are on their way to a worker, by descriptor. */
  const passed = new Map<number, Endpoint>();
  let lastDescriptor = 0;
  const transportOf = (self: number, thread: Thread): ThreadTransport => ({
    ...{ self, count, sizes },
    listen: (receive) => inboxes.set(self, { thread, receive }),
    send: (to, { bytes, attached }, handsOver) => {
      const copies = attached.map((buffer) => Buffer.from(buffer));
      const message = decoder.decode(bytes, 0, copies);
      if (handsOver) for (const buffer of attached) giveBack(buffer);
      const inbox = inboxes.get(to);
      inbox?.thread.after(delayMs(random), () => inbox.receive(message));
    },
  });
  const nothing = async () => {};
  return {
    transport: transportOf(0, main),
    spawn: async (worker) => {
      await main.sleep(50 + random.below(300));
      const thread = start();
      const accept = (_: unknown, descriptor: number) => {
        const endpoint = passed.get(descriptor);
        if (passed.delete(descriptor) && endpoint !== undefined) thread.net.serve(endpoint);
      };
      runWorker(worker, thread.machine, {
        transport: transportOf(worker.self, thread),
        net: Object.assign(thread.net, { accept, share: unshared, dropAt: () => {} }),
        borrowers: () => [],
        connect: nothing,
        disconnect: nothing,
        watchIdleMemory: nothing,
        disownMappings: async () => [],
      });
      return { busyMs: thread.machine.busyMs, terminate: async () => thread.end('exit') };
    },
    link: () => {},
    disconnect: (worker) => void inboxes.delete(worker),
    divert: (address, take) => {
      const key = listenerKey(main.host, address);
      main.net.diversions.set(key, (endpoint) =>
        take(() => {
          passed.set(++lastDescriptor, endpoint);
          return lastDescriptor;
        }),
      );
      const close = () => void main.net.diversions.delete(key);
      return { copy: () => undefined, accept: unshared, close };
    },
    close: () => {},
  };
}

function unshared(): never {
  throw new Error('In the simulation, only the main thread accepts connections');
}

/** Usually faster than the network, with rare long delays for a busy receiver. */
function delayMs(random: Random): number {
  const luck = random.below(2000);
  return random.unit() * (luck === 0 ? 100 : luck < 40 ? 5 : 0.1);
}
