/** Distinguishes guests that shut down from those that died with their machine. */
import type { Clock } from '#common';
import type { CallHandler } from '#wire';
import type { GuestState, Hypervisor } from '../drivers/driver.ts';
import { watchCall } from '../remote/serve-hypervisor.ts';
import { GuestIdShape, read } from '../remote/shapes.ts';

/** A machine that goes down may end its guests just before this process. */
const outlivedMs = 2_000;
const rememberedMax = 10_000;

/** Replaces the call `watch` of `hypervisorCalls`, and adds `has-shut-down`. */
export function shutdownCalls(
  hypervisor: Pick<Hypervisor, 'watch'>,
  clock: Clock,
): Readonly<Record<string, CallHandler>> {
  const ended = new Map<string, Promise<void>>();
  const listeners = new Set<(state: GuestState) => void>();
  hypervisor.watch((state) => {
    if (state.power !== 'off') return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const [oldest = ''] = ended.keys();
    if (ended.size >= rememberedMax) ended.delete(oldest);
    ended.set(state.id, promise);
    clock.after(outlivedMs, () => {
      resolve();
      for (const listener of listeners) listener(state);
    });
  });
  return {
    watch: watchCall({
      watch: (listener) => {
        listeners.add(listener);
        return () => listeners.delete(listener);
      },
    }),
    'has-shut-down': async (args) => {
      const { id } = read(GuestIdShape, args);
      await ended.get(id);
      return ended.has(id);
    },
  };
}
