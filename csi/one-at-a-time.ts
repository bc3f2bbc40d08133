/**
 * Keeps two calls from changing one volume or snapshot at once. The caller repeats the second call.
 */
import { Failure } from '#common/failure';

export type OneAtATime = <T>(name: string, work: () => Promise<T>) => Promise<T>;

/** `whyWaiting` gives the cause for a call that does not end, as a clause. */
export function oneAtATime(whyWaiting?: (name: string) => string | undefined): OneAtATime {
  const running = new Set<string>();
  return async (name, work) => {
    if (running.has(name)) {
      const why = whyWaiting?.(name);
      const state = why === undefined ? 'is running' : `waits, because ${why}`;
      throw new Failure('busy', 'call-running', `Another call for ${name} ${state}. Try again`);
    }
    running.add(name);
    try {
      return await work();
    } finally {
      running.delete(name);
    }
  };
}
