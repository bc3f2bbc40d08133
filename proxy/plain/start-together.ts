/**
 * Starts the requests of one turn of the event loop together, after all sockets were read. They
 * then pass each `await` side by side, so that every stage runs many times in a row from warm
 * caches, and their responses leave back to back. That halves the cost of a small read
 * (../DESIGN.md).
 */

/** Requests without I/O finish within their batch, so bursts stay below `requestsInFlightMax`. */
const batchMax = 64;

let open: (() => void)[] | undefined;

/** `start` must not throw. */
export function startTogether(start: () => void): void {
  if (open === undefined || open.length === batchMax) {
    open = [];
    setImmediate(run, open);
  }
  open.push(start);
}

function run(batch: readonly (() => void)[]): void {
  if (open === batch) open = undefined;
  for (const start of batch) start();
}
