/** The selected rows of a table, on all its pages. */

import { signal } from '@preact/signals';
import { useLayoutEffect, useMemo } from 'preact/hooks';
import type { Paging } from '../live/use-loaded.ts';

interface Selection<T> {
  readonly rows: readonly T[];
  has(row: T): boolean;
  /** For rows that are loaded. */
  set(rows: readonly T[], isSelected: boolean): void;
  /** Selects all rows that match the filter. Undefined if they are all selected already. */
  readonly extend: (() => Promise<void>) | undefined;
  clear(): void;
}

interface Chosen<T> {
  /** `batch` is where the row was loaded. A row that has left its batch is no longer selected. */
  readonly byId: ReadonlyMap<string, { readonly row: T; readonly batch: string | undefined }>;
  readonly isAll?: boolean;
}

/** Another `filter` clears the selection, so that no action reaches a row that does not match. */
export function useSelection<T extends { readonly id: string }>(
  loaded: readonly T[],
  filter: string,
  paging: Paging<T> | undefined,
): Selection<T> {
  const chosen = useMemo(() => signal<Chosen<T>>({ byId: new Map() }), [filter]);
  const { byId, isAll } = chosen.value;
  const batch = `${paging?.listing} ${paging?.offset}`;
  const isComplete = !paging?.next && !paging?.previous && !paging?.isLoading;
  const fresh = new Map(loaded.map((row) => [row.id, row]));
  const rows = [...byId].flatMap(([id, one]) => {
    const isGone = isComplete || (one.batch === batch && !paging?.isLoading);
    return fresh.get(id) ?? (isGone ? [] : one.row);
  });
  // A row that later takes the ID of a row that is gone, as objects do, was never selected.
  useLayoutEffect(() => {
    if (rows.length === byId.size) return;
    const present = new Set(rows.map(({ id }) => id));
    chosen.value = { byId: new Map([...byId].filter(([id]) => present.has(id))) };
  });
  const entryOf = (row: T) =>
    [row.id, { row, batch: fresh.has(row.id) ? batch : undefined }] as const;
  const extend = async () => {
    const all = isComplete || paging === undefined ? loaded : await paging.loadAll();
    chosen.value = { byId: new Map(all.map(entryOf)), isAll: true };
  };
  return {
    rows,
    has: ({ id }) => byId.has(id),
    set: (some, isSelected) => {
      const next = new Map([...byId, ...some.map(entryOf)]);
      if (!isSelected) for (const { id } of some) next.delete(id);
      chosen.value = { byId: next };
    },
    extend: (isComplete ? rows.length === loaded.length : isAll) ? undefined : extend,
    clear: () => (chosen.value = { byId: new Map() }),
  };
}
