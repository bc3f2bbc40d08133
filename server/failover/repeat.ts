/** Polling: periodic work, waits and probes. */
import { Failure, isFailure, type Logger, startWorker, systemClock, type Undo } from '#common';

export interface Repeated {
  readonly name: string;
  readonly everyMs: number;
  readonly log: Logger;
  run(signal: AbortSignal): Promise<void>;
}

/** Failures are logged, and appear in `status` when they last. */
export function repeat({ name, everyMs, log, run }: Repeated, opened: Undo): void {
  const step = (signal: AbortSignal) => run(signal).then(() => 'idle' as const);
  const worker = startWorker(
    { name, step },
    { clock: systemClock, log, restRatio: 1, idleMs: everyMs },
  );
  opened.add(() => worker.stop());
}

/** Polls until `pending` returns nothing, or fails with what it returned last. */
export async function waitFor(
  pending: () => Promise<string | undefined>,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<void> {
  const endMs = systemClock.monotonicMs() + timeoutMs;
  for (let reason = await pending(); reason !== undefined; reason = await pending()) {
    if (systemClock.monotonicMs() > endMs)
      throw new Failure(
        'busy',
        'failover-timeout',
        `Gave up after ${timeoutMs / 1000} s: ${reason}. Check pileus status and the log folder`,
      );
    await systemClock.sleep(250, signal);
  }
}

/** For probes, where silence is an answer. */
export async function ifReachable<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (isFailure(error, 'unreachable') || isFailure(error, 'busy')) return undefined;
    throw error;
  }
}
