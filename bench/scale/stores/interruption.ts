/** Aborts a benchmark on a signal or a closed standard error, so that it can clean up. */
import { Failure } from '#common';

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** A second signal of the same kind ends the process at once. */
export async function interruptibly<T>(run: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const controller = new AbortController();
  const abort = () =>
    controller.abort(new Failure('closed', 'bench-interrupted', 'The benchmark was interrupted'));
  for (const name of signals) process.once(name, abort);
  // The listener stays, because the last message may fail after the run has ended.
  process.stderr.on('error', abort);
  try {
    return await run(controller.signal);
  } finally {
    for (const name of signals) process.off(name, abort);
  }
}
