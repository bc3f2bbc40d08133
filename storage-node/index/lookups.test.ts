import { expect, test } from 'vitest';
import { seededRandom } from '#common';
import { BufferedIndex } from './buffered-index.ts';
import { MemoryIndex } from './memory-index.ts';

/** Reads immediately, but returns the result only when the test releases it. */
class HeldIndex extends MemoryIndex {
  asked: (readonly string[])[] = [];
  held: (() => void)[] = [];

  override async lookUp(keys: readonly string[]) {
    this.asked.push(keys);
    const values = await super.lookUp(keys);
    await new Promise<void>((resolve) => this.held.push(resolve));
    return values;
  }
}

const turn = () => new Promise(setImmediate);

test('decisions see the newest values, and run in arrival order for one key', async () => {
  const random = seededRandom(1);
  const inner = new HeldIndex();
  const index = new BufferedIndex(inner, 2);
  const model = new Map<string, string | undefined>();
  const key = () => `key ${random.below(40)}`.padEnd(800);
  const lastOf = new Map<string, number>();
  const decisions = [];
  for (let step = 0; step < 3000 || inner.held.length > 0; step++) {
    if (step < 3000) {
      const keys = [key(), key(), key()];
      const [first = '', changed = ''] = keys;
      const value = random.below(4) === 0 ? undefined : `${step}`.repeat(random.below(40) + 1);
      const decide = () => {
        expect(keys.map((one) => index.get(one))).toEqual(keys.map((one) => model.get(one)));
        expect(step).toBeGreaterThan(lastOf.get(first) ?? -1);
        lastOf.set(first, step);
        index.gather(new Map([[changed, value]]));
        model.set(changed, value);
      };
      decisions.push(index.decide('client', () => keys, decide));
    }
    if (step < 3000 && random.below(3) > 0) continue;
    inner.held.splice(random.below(inner.held.length || 1), 1)[0]?.();
    await turn();
  }
  await Promise.all(decisions);
  expect(inner.asked.length).toBeGreaterThan(300);
});

test('requests that arrive together share a lookup', async () => {
  const inner = new HeldIndex();
  const index = new BufferedIndex(inner, 256);
  for (const key of ['a', 'b', 'a', 'c'])
    void index.decide(
      'client',
      () => [key],
      () => {},
    );
  await turn();
  expect(inner.asked).toEqual([['a', 'b', 'c']]);
});

test('recent commits are read without a lookup, and old ones leave the cache', async () => {
  const inner = new HeldIndex();
  const index = new BufferedIndex(inner, 16);
  for (let at = 0; at < 1000; at++) {
    index.gather(new Map([[`row ${at}`, `${at}`.repeat(50)]]));
    if (at % 10 === 9) await index.catchUp();
  }
  const read = (key: string) =>
    index.decide(
      'client',
      () => [key],
      () => index.get(key),
    );
  expect(read('row 950')).toBe('950'.repeat(50));
  void read('row 0');
  await turn();
  expect(inner.asked).toEqual([['row 0']]);
});

test('clients and commits do not wait for background lookups', async () => {
  const inner = new HeldIndex();
  const index = new BufferedIndex(inner, 256);
  const ask = (queue: 'client' | 'commit' | 'upkeep', key: string) =>
    index.decide(
      queue,
      () => [key],
      () => {},
    );
  for (let at = 0; at < 1000; at++) void ask('upkeep', `record ${at}`);
  void ask('client', 'row');
  void ask('commit', 'aggregate');
  await turn();
  expect(inner.asked.map((keys) => keys.length)).toEqual([32, 1, 1]);
});

test('a hung index refuses requests beyond the limit of its queue', () => {
  const index = new BufferedIndex(new HeldIndex(), 256);
  const ask = () => {
    for (let at = 0; at < 20_000; at++)
      void index.decide(
        'client',
        () => [`row ${at}`],
        () => {},
      );
  };
  expect(ask).toThrow(expect.objectContaining({ kind: 'busy', code: 'too-many-waiting' }));
});
