/** Keeps the backup and the scrub within the plan's bandwidth, together and in each direction. */
import { type Clock, RateLimiter } from '#common';
import type { OpenStore } from './repository/file-store.ts';

/** The wait is for a whole file at a time, because a store ends an upload that trickles. */
export function limitBandwidth(open: OpenStore, clock: Clock): OpenStore {
  let line: { rate: number; up: RateLimiter; down: RateLimiter } | undefined;
  return (target, signal, rate) => {
    const store = open(target, signal);
    if (!rate || signal === undefined) return store;
    if (line?.rate !== rate) {
      const [up, down] = [new RateLimiter(clock, rate), new RateLimiter(clock, rate)];
      line = { rate, up, down };
    }
    const { up, down } = line;
    return {
      ...store,
      put: async (name, chunks) => {
        await up.take(
          chunks.reduce((sum, { length }) => sum + length, 0),
          signal,
        );
        await store.put(name, chunks);
      },
      get: async (name, range) => {
        // The length of a whole file is known only afterwards.
        const expected = range?.length ?? 0;
        await down.take(expected, signal);
        const bytes = await store.get(name, range);
        if (bytes.length > expected) await down.take(bytes.length - expected, signal);
        return bytes;
      },
    };
  };
}
