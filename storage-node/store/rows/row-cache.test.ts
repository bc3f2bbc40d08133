// @slow
import { expect, test } from 'vitest';
import { RowCache } from './row-cache.ts';
import type { RowState } from './row-state.ts';

const kibibyte = 1024;
const row: RowState = {
  version: { timeUs: 1, coordinator: 1 },
  deleted: false,
  bytes: 0,
  metaLength: kibibyte,
  metaCrc: 0,
  bodyLength: 0,
  bodyCrc: 0,
  headBytes: 0,
  lost: false,
  meta: Buffer.alloc(kibibyte),
  body: undefined,
  file: 0,
  offset: 0,
};

const names = Array.from({ length: 5_000 }, (_, at) => `row ${at}`);

test('recently used rows stay, the oldest are evicted, and at least half the cache is in use', () => {
  const cache = new RowCache(1024 * kibibyte);
  for (const name of names) {
    cache.set(name, row);
    // A hot row.
    cache.get('row 0');
  }
  const kept = names.filter((name) => cache.peek(name) !== undefined);
  expect(kept).toEqual(['row 0', ...names.slice(1 - kept.length)]);
  expect(kept.length * kibibyte).toBeLessThan(1024 * kibibyte);
  expect(kept.length * (kibibyte + 500)).toBeGreaterThan(500 * kibibyte);
});

test('a stale state never reappears', () => {
  const cache = new RowCache(1024 * kibibyte);
  const newer = { ...row, version: { timeUs: 2, coordinator: 1 } };
  for (const [at, name] of names.entries()) {
    cache.set(name, row);
    const [changed, gone] = [names[at - 100] ?? name, names[at - 200]];
    cache.set(changed, at % 7 === 0 ? { ...newer, body: Buffer.alloc(kibibyte ** 2) } : newer);
    if (gone !== undefined) cache.delete(gone);
    expect([newer, undefined]).toContain(cache.get(changed));
    if (gone !== undefined) expect(cache.get(gone)).toBeUndefined();
  }
});
