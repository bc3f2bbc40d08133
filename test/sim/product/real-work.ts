/**
 * Notices asynchronous work of the real machine, such as a timer or a job of the thread pool. It
 * ends at a moment that the seed does not decide.
 */
import { createHook } from 'node:async_hooks';

/** The event loop's queues, blobs in memory, and the simulated network's streams and parsers. */
const harmless =
  /^(Immediate|Microtask|BLOBREADER|JSSTREAM|TLSWRAP|WRITEWRAP|SHUTDOWNWRAP|HTTP\w+|STREAM_END_OF_STREAM|(Pending|Queued)Request)$/;
/** Node.js's HTTP server refreshes its `Date` header, and looks for timeouts that are all off. */
const ownTimers = /\(node:internal\/http(\/server)?:/;

/** Calls `found` with the kind and the origin of such work, until the result is called. */
export function watchRealWork(found: (what: string) => void): () => void {
  const jobs = new Map<number, string>();
  const hook = createHook({
    trackPromises: false,
    init: (id, type) => {
      if (type === 'TickObject' || harmless.test(type)) return;
      const origin = String(new Error(type).stack).replace('Error: ', '');
      if (type !== 'Timeout' || !ownTimers.test(origin)) jobs.set(id, origin);
    },
    // A cancelled timer, or a synchronous call of `node:crypto` or `node:zlib`, has no callback.
    before: (id) => {
      const origin = jobs.get(id);
      if (jobs.delete(id) && origin !== undefined) found(origin);
    },
  }).enable();
  return () => void hook.disable();
}
