/** Empties pools and caches when the process is idle. They are registered weakly. */

export interface IdleCache {
  /** Drops what can be allocated or read again, and returns about how many bytes that was. */
  shrink(): number;
}

const caches = new Set<WeakRef<IdleCache>>();
const collected = new FinalizationRegistry<WeakRef<IdleCache>>((cache) => caches.delete(cache));

export function shrinkWhenIdle(cache: IdleCache): void {
  const reference = new WeakRef(cache);
  caches.add(reference);
  collected.register(cache, reference);
}

/** Returns the bytes that the next garbage collection can free. */
export function shrinkCaches(): number {
  let bytes = 0;
  for (const cache of caches) bytes += cache.deref()?.shrink() ?? 0;
  return bytes;
}
