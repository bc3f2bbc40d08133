/** The one way in which tests wait for a condition. */
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';

export interface UntilOptions {
  /** Only for release tests, which may wait longer than the default or require a time. */
  readonly timeoutMs?: number;
}

/** Ends a wait that hangs, before the test's own timeout hides its cause. It checks no speed. */
const timeoutMsDefault = 240_000;
const pauseMsMin = 5;
const pauseMsMax = 500;

/** Calls `check` until it neither throws nor returns `false`. A timeout throws its last error. */
export function until<T>(check: () => T | Promise<T>, options?: UntilOptions): Promise<T>;
/** Calls `read` until `holds` accepts its result. An error of `read` is not retried. */
export function until<T>(
  read: () => T | Promise<T>,
  holds: (value: T) => boolean,
  options?: UntilOptions,
): Promise<T>;
export async function until<T>(
  read: () => T | Promise<T>,
  second?: ((value: T) => boolean) | UntilOptions,
  third?: UntilOptions,
): Promise<T> {
  const holds = typeof second === 'function' ? second : undefined;
  const { timeoutMs = timeoutMsDefault } = (typeof second === 'function' ? third : second) ?? {};
  // Created here, so that its stack names the caller.
  const timeout = new Error();
  const startedMs = performance.now();
  for (;;) {
    // The last attempt begins after the timeout, since the process may have been paused.
    const waitedMs = performance.now() - startedMs;
    const isLast = waitedMs >= timeoutMs;
    try {
      const value = await read();
      if (holds === undefined ? value !== false : holds(value)) return value;
      if (isLast) {
        timeout.message = `The condition did not hold within ${timeoutMs / 1000} s. Last value: ${inspect(value, { depth: 6 })}`;
        throw timeout;
      }
    } catch (error) {
      if (isLast || holds !== undefined) throw error;
    }
    await sleep(Math.min(Math.max(waitedMs / 8, pauseMsMin), pauseMsMax));
  }
}
