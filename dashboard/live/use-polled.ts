/** Polls data that changes without an event, such as device usage. */
import { useEffect } from 'preact/hooks';
import { type Collection, type Loading, useCollection } from './collection.ts';

export function usePolling(source: Pick<Loading, 'refresh'>, everyMs = 5_000): void {
  useEffect(() => {
    const poll = () => {
      if (!document.hidden) void source.refresh();
    };
    const timer = setInterval(poll, everyMs);
    document.addEventListener('visibilitychange', poll);
    return () => {
      clearInterval(timer);
      document.removeEventListener('visibilitychange', poll);
    };
  }, [source, everyMs]);
}

export function usePolled<T extends { readonly id: string }>(
  collection: Collection<T>,
  everyMs?: number,
): readonly T[] | undefined {
  usePolling(collection, everyMs);
  return useCollection(collection);
}
