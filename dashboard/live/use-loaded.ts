/** Hooks for data that one component loads. Both reload when the cloud reports a change. */

import { signal, useSignal } from '@preact/signals';
import { useMemo, useRef } from 'preact/hooks';
import { integer, w } from '../i18n/index.ts';
import { Collection, type Loading, useCollection } from './collection.ts';
import { useLocalCollection } from './use-local-collection.ts';

/** One value, loaded again when `key` changes. `delayMs` throttles reloads of expensive values. */
export function useLoaded<T>(
  key: string,
  load: () => Promise<T>,
  delayMs?: number,
): readonly [value: T | undefined, source: Loading] {
  const source = useLocalCollection(
    () => new Collection(async () => [{ id: key, value: await load() }], delayMs),
    key,
  );
  return [useCollection(source)?.[0]?.value, source];
}

export interface Order {
  readonly key: string;
  readonly isDescending: boolean;
}

export interface PageRequest<T> {
  /** The last row of the previous batch. */
  readonly after: T | undefined;
  readonly limit: number;
  readonly order: Order | undefined;
}

export interface Paging<T> {
  /** Identifies the rows that match, whereas `listing` also includes their order. */
  readonly filter: string;
  readonly listing: string;
  readonly offset: number;
  readonly isLoading: boolean;
  readonly next: (() => void) | undefined;
  readonly previous: (() => void) | undefined;
  readonly sort: (order: Order) => void;
  readonly loadAll: () => Promise<readonly T[]>;
}

interface Paged<T> {
  readonly rows: readonly T[] | undefined;
  readonly source: Loading;
  readonly paging: Paging<T>;
}

const selectedMax = 100_000;

/** A listing that the server pages by marker. Spread the result into `Table`. */
export function usePaged<T extends { readonly id: string }>(
  key: string,
  load: (request: PageRequest<T>) => Promise<readonly T[]>,
  batchSize = 100,
): Paged<T> {
  const order = useSignal<Order | undefined>(undefined);
  const listing = JSON.stringify([key, order.value]);
  const markers = useMemo(() => signal<readonly T[]>([]), [listing]);
  const after = markers.value.at(-1);
  // One extra row tells whether another batch follows.
  const [loaded, source] = useLoaded(`${listing} ${after?.id}`, () =>
    load({ after, limit: batchSize + 1, order: order.value }),
  );
  const shown = useRef(loaded);
  if (loaded !== undefined || source.problem.value !== undefined) shown.current = loaded;
  const last = shown.current?.[batchSize] && shown.current[batchSize - 1];
  const loadAll = async () => {
    const all: T[] = [];
    for (;;) {
      const batch = await load({ after: all.at(-1), limit: batchSize, order: order.value });
      all.push(...batch);
      if (all.length > selectedMax) throw new Error(w.tooManySelected(integer(selectedMax)));
      if (batch.length < batchSize) return all;
    }
  };
  return {
    rows: shown.current?.slice(0, batchSize),
    source,
    paging: {
      filter: key,
      listing,
      loadAll,
      offset: markers.value.length * batchSize,
      isLoading: loaded === undefined && source.problem.value === undefined,
      next: last && (() => (markers.value = [...markers.value, last])),
      previous: after && (() => (markers.value = markers.value.slice(0, -1))),
      sort: (next) => (order.value = next),
    },
  };
}

export function pageQuery({
  after,
  limit,
  order,
}: PageRequest<{ readonly id: string }>): URLSearchParams {
  const query = new URLSearchParams({ limit: String(limit) });
  if (after !== undefined) query.set('marker', after.id);
  if (order !== undefined) {
    query.set('sort_key', order.key);
    query.set('sort_dir', order.isDescending ? 'desc' : 'asc');
  }
  return query;
}
