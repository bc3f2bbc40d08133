import { pino } from 'pino';
import { expect, test } from 'vitest';
import { BufferedIndex } from './buffered-index.ts';
import type { IndexRange } from './index-store.ts';
import { MemoryIndex } from './memory-index.ts';

class CountedIndex extends MemoryIndex {
  override filterBytes = 1024;
  looked = 0;
  scans = 0;
  failsScans = false;

  override lookUp(keys: readonly string[]) {
    this.looked += keys.length;
    return super.lookUp(keys);
  }

  /** Returns pages late, so that batches overtake them. */
  override async scan(range: IndexRange) {
    this.scans += 1;
    if (this.failsScans) throw new Error('injected');
    const page = await super.scan(range);
    for (let turns = 0; turns < 200; turns++) await undefined;
    return page;
  }
}

async function setUp(stored: number) {
  const inner = new CountedIndex();
  await inner.apply(new Map(Array.from({ length: stored }, (_, at) => [`r old ${at}`, 'old'])));
  const index = new BufferedIndex(inner, 4);
  const logged: unknown[] = [];
  index.filterKeys(stored, pino({}, { write: (line) => void logged.push(JSON.parse(line)) }));
  const get = (key: string) =>
    index.decide(
      'client',
      () => [key],
      () => index.get(key),
    );
  const write = async (key: string, value?: string) => {
    await get(key);
    index.gather(new Map([[key, value]]));
  };
  return { inner, get, write, logged };
}

test('new keys soon need no lookup, and every stored key is still found', async () => {
  const { inner, get, write } = await setUp(300);
  for (let at = 0; at < 700; at++) await write(`b new é ${at}`, 'new');
  expect(inner.looked).toBeLessThan(200);
  for (let at = 0; at < 700; at++) expect(await get(`b new é ${at}`)).toBe('new');
  for (let at = 0; at < 300; at++) expect(await get(`r old ${at}`)).toBe('old');
});

test('a filter that deleted keys have saturated is filled again', async () => {
  const { inner, get, write } = await setUp(100);
  for (let at = 0; at < 10_000; at++) {
    await write(`b ${at}`, 'new');
    if (at >= 20) await write(`b ${at - 20}`);
  }
  expect(inner.scans).toBeGreaterThan(2);
  inner.looked = 0;
  for (let at = 0; at < 1000; at++) expect(await get(`b absent ${at}`)).toBeUndefined();
  expect(inner.looked).toBeLessThan(300);
  for (let at = 0; at < 100; at++) expect(await get(`r old ${at}`)).toBe('old');
});

test('an index that is too large for the filter, or only read, is not scanned', async () => {
  const [large, read] = [await setUp(3000), await setUp(300)];
  for (let at = 0; at < 300; at++) {
    await large.write(`r new ${at}`, 'new');
    await read.get(`r old ${at}`);
  }
  expect([large.inner.scans, read.inner.scans]).toEqual([0, 0]);
});

test('a failed scan is logged and retried, and hides no stored key', async () => {
  const { inner, get, logged } = await setUp(300);
  inner.failsScans = true;
  for (let at = 0; at < 250; at++) await get(`b absent ${at}`);
  expect(inner.scans).toBe(2);
  const warning = { msg: expect.stringContaining('key filter'), err: { message: 'injected' } };
  expect(logged).toMatchObject([warning, warning]);
  expect(await get('r old 7')).toBe('old');
});
