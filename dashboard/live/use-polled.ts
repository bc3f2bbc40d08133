import { useEffect } from 'preact/hooks';
import { type Collection, useCollection } from './collection.ts';

const everyMs = 5_000;

/** Polls data that changes without an event, such as device usage. */
export function usePolled<T extends { readonly id: string }>(
  collection: Collection<T>,
): readonly T[] | undefined {
  useEffect(() => {
    const timer = setInterval(() => {
      if (!document.hidden) collection.touch();
    }, everyMs);
    return () => clearInterval(timer);
  }, [collection]);
  return useCollection(collection);
}
