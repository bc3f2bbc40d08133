/** A set of IDs that the browser keeps across reloads. It forgets the oldest IDs. */
import { signal } from '@preact/signals';

const idsMax = 200;

export interface RememberedIds {
  has(id: string | null): boolean;
  add(id: string): void;
  newest(count: number): readonly string[];
}

export function rememberedIds(key: string): RememberedIds {
  const read = () => localStorage.getItem(key)?.split(' ') ?? [];
  const ids = signal(read());
  return {
    has: (id) => id !== null && ids.value.includes(id),
    newest: (count) => ids.peek().slice(-count),
    add(id) {
      // Another window may have added IDs.
      const all = [...read(), id].slice(-idsMax);
      localStorage.setItem(key, all.join(' '));
      ids.value = all;
    },
  };
}
