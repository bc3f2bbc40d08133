import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import { BufferedIndex } from './buffered-index.ts';
import type { IndexBatch, IndexEntry, IndexPage, IndexRange, TakeEntries } from './index-store.ts';
import { MemoryIndex } from './memory-index.ts';

/** In UTF-8 order, which differs from JavaScript's. */
const keys = ['a', 'b', 'ba', 'bb', 'bé', 'b\uffee', 'b😀', 'b😁', 'c', 'ca', 'd'];

/** Delays batches, returns two entries at a time, and counts `bytesMax` in entries. */
class PagedIndex extends MemoryIndex {
  batches = 0;

  override async apply(batch: IndexBatch): Promise<void> {
    await undefined;
    await super.apply(batch);
    this.batches += 1;
    await undefined;
  }

  override async scan(range: IndexRange, beside?: string, take?: TakeEntries): Promise<IndexPage> {
    const page = await super.scan(range, beside);
    const entries = page.entries.slice(0, range.bytesMax);
    for (let at = 0; at < entries.length; at += 2) take?.(entries.slice(at, at + 2));
    return { ...page, entries: take ? [] : entries, cut: entries.length < page.entries.length };
  }
}

test('reads match an unbuffered index, whichever batches have been applied', async () => {
  const random = seededRandom(1);
  const key = () => keys[random.below(keys.length)] ?? '';
  const coin = () => random.below(2) === 0;
  const [inner, model] = [new PagedIndex(), new MemoryIndex()];
  const index = new BufferedIndex(inner, 6);
  for (let step = 0; step < 5000; step++) {
    const batch = new Map([[key(), random.below(3) === 0 ? undefined : `value ${step}`]]);
    index.gather(batch);
    void model.apply(batch);
    expect(await index.lookUp(keys)).toEqual(await model.lookUp(keys));
    if (coin()) continue;
    const ends = { from: key(), afterFrom: coin(), until: key(), throughUntil: coin() };
    const range = { ...ends, reverse: coin(), limit: 1 + random.below(8) };
    const beside = key();
    const expected = await model.scan(range, beside);
    expect(await index.scan(range, beside)).toEqual(expected);
    const taken: IndexEntry[] = [];
    const { cut } = await index.scan({ ...range, bytesMax: 2 }, beside, (some) =>
      taken.push(...some),
    );
    expect(taken).toEqual(cut ? expected.entries.slice(0, taken.length) : expected.entries);
    // A paging caller treats an empty page as the last.
    if (expected.entries.length > 0) expect(taken.length).toBeGreaterThan(0);
  }
  expect(inner.batches).toBeLessThan(5000 / 5);
  await index.flush();
  for (const one of keys) expect(inner.get(one)).toBe(model.get(one));
});

test('a failed batch stays readable, and is applied first when the index recovers', async () => {
  const inner = new MemoryIndex();
  const index = new BufferedIndex(inner, 100);
  inner.faults.apply = new Error('full');
  index.gather(new Map([['a', 'first']]).set('b', 'first'));
  await expect(index.catchUp()).rejects.toThrow('full');
  expect(index.isBehind).toBe(true);
  index.gather(new Map([['a', 'second']]));
  await expect(index.flush()).rejects.toThrow('full');
  expect((await index.scan({ from: 'a', until: 'z', limit: 9 })).entries).toEqual([
    ['a', 'second'],
    ['b', 'first'],
  ]);
  inner.faults.apply = undefined;
  await index.catchUp();
  expect([index.isBehind, inner.get('a'), inner.get('b')]).toEqual([false, 'second', 'first']);
});
