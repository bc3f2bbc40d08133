import { useEffect } from 'preact/hooks';
import { type Collection, useCollection } from './collection.ts';

const everyMs = 5_000;

/** Things that change by themselves, without an event, such as how full a disk is: looked at again and again while they are shown. */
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
