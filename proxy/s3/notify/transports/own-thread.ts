/**
 * Runs a target's library in a thread of its own. Kafka's library throws out of its sockets'
 * callbacks, as when a topic returns with fewer partitions, and that ends the thread it runs in.
 * Here such an error fails only the target's deliveries in progress, and the next delivery starts a
 * new thread.
 */

import { fileURLToPath } from 'node:url';
import type { Piscina } from 'piscina';
import { type Outcome, unwrap } from '#common/work/task-messages';
import type { TargetDefinition } from '../targets/definition.ts';
import { closed, explained } from './failures.ts';
import type { Transport } from './transport.ts';

/** Without a document, the thread only checks the connection. */
export interface Delivery {
  readonly document?: string;
  readonly key?: string | undefined;
}

const idleMs = 60_000;
/** Far more than the courier allows. */
const deliveriesMax = 1_000;

export function inOwnThread(definition: TargetDefinition): Transport {
  let thread: Piscina<Delivery, Outcome> | undefined;
  let isClosed = false;
  const run = async (delivery: Delivery) => {
    const { Piscina } = await import('piscina');
    if (isClosed) throw closed();
    thread ??= new Piscina<Delivery, Outcome>({
      filename: fileURLToPath(new URL('./delivery-main.ts', import.meta.url)),
      name: 'deliver',
      workerData: definition,
      minThreads: 0,
      maxThreads: 1,
      concurrentTasksPerWorker: deliveriesMax,
      idleTimeout: idleMs,
      execArgv: [],
      atomics: 'disabled',
      recordTiming: false,
    });
    // No delivery depends on a thread that fails while it is idle.
    if (thread.listenerCount('error') === 0)
      thread.on('error', (error) => process.emitWarning(explained(error, definition).message));
    try {
      unwrap(await thread.run(delivery));
    } catch (error) {
      throw isClosed ? closed() : explained(error, definition);
    }
  };
  return {
    send: (document, key) => run({ document, key }),
    check: () => run({}),
    close: async () => {
      isClosed = true;
      await thread?.destroy();
    },
  };
}
