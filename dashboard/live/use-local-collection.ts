/** A collection that belongs to one component, and is created again when its key changes. */

import { useEffect, useMemo } from 'preact/hooks';
import type { Collection } from './collection.ts';

export function useLocalCollection<T extends { readonly id: string }>(
  make: () => Collection<T>,
  of: string,
): Collection<T> {
  const own = useMemo(make, [of]);
  useEffect(() => () => own.end(), [own]);
  return own;
}
