/** Keeps two calls from changing one volume or snapshot at once. The caller repeats the second. */
import { Failure } from '#common/failure';

export type OneAtATime = <T>(name: string, work: () => Promise<T>) => Promise<T>;

export function oneAtATime(): OneAtATime {
  const running = new Set<string>();
  return async (name, work) => {
    if (running.has(name))
      throw new Failure('busy', 'call-running', `Another call for ${name} is running. Try again`);
    running.add(name);
    try {
      return await work();
    } finally {
      running.delete(name);
    }
  };
}
