/** A fence from its decision to its commit, with the commits under the test's control. */
import { expect, test, vi } from 'vitest';
import { withCode } from '#common/testing/failures';
import { BufferedIndex } from '../index/buffered-index.ts';
import { MemoryIndex } from '../index/memory-index.ts';
import type { Encoded } from '../log/record.ts';
import type { Effect } from './committer.ts';
import { Fences } from './fences.ts';

const scope = 'v';

function start() {
  const index = new BufferedIndex(new MemoryIndex(), 100);
  const live = new Set<number>();
  const fences = new Fences(index, {
    addLive: ({ offset }) => void live.add(offset),
    dropLive: ({ offset }) => void live.delete(offset),
  });
  const appended: { effect: Effect; done: PromiseWithResolvers<void> }[] = [];
  const committer = {
    checkSpace: vi.fn(),
    append: (_: unknown, effectOf: (encoded: Encoded) => Effect) => {
      const done = Promise.withResolvers<void>();
      appended.push({
        effect: effectOf({ length: 0, headBytes: 0, metaCrc: 0, bodyCrc: 0 }),
        done,
      });
      return done.promise;
    },
  };
  /** The nth record is at offset n of file 1. */
  const commit = (offset: number) => {
    const batch = new Map<string, string | undefined>();
    appended[offset]?.effect.stage(batch, { file: 1, offset });
    index.gather(batch);
    appended[offset]?.effect.publish();
    appended[offset]?.done.resolve();
  };
  const raised: number[] = [];
  const turn = () => new Promise(setImmediate);
  const raise = async (...epochs: number[]) => {
    for (const epoch of epochs)
      void fences.raise({ scope, epoch }, committer).then((inForce) => raised.push(inForce));
    await turn();
  };
  const discard = (at: number) => appended[at]?.effect.discard();
  /** Only a decision may read the index, and only the keys that it names. */
  const decide = <T>(keysOf: () => string[], read: () => T) => index.decide('client', keysOf, read);
  const forgottenUs = () =>
    decide(
      () => fences.addPurgeFenceKey([]),
      () => fences.forgottenUs,
    );
  return {
    decide,
    forgottenUs,
    fences,
    committer,
    live,
    appended,
    raised,
    raise,
    commit,
    discard,
    turn,
  };
}

test('a fence counts at once, and is acknowledged only when it is durable', async () => {
  const { fences, forgottenUs, appended, raised, raise, commit, turn } = start();
  await raise(2, 2, 1);
  expect(() => fences.check({ fence: { scope, epoch: 1 } })).toThrow(withCode('fenced'));
  expect([appended.length, raised]).toEqual([1, []]);
  commit(0);
  await turn();
  expect([raised, await forgottenUs()]).toEqual([[2, 2, 2], 0]);
});

test('the commit of a lower fence leaves a higher one in force, which frees its record', async () => {
  const { fences, live, raise, commit } = start();
  await raise(1, 2);
  commit(0);
  expect(fences.epochOf(scope)).toBe(2);
  commit(1);
  expect([...live]).toEqual([1]);
});

test.each([
  [[1], 1],
  [[0], 2],
  [[0, 1], -1],
  [[1, 0], -1],
])('after the writes %j of two fences fail, the epoch is %i', async (failed, epoch) => {
  const { fences, raise, discard } = start();
  await raise(1, 2);
  for (const at of failed) discard(at);
  expect(fences.epochOf(scope)).toBe(epoch);
});

test('a first fence that is not written leaves none', async () => {
  const { fences, raise, discard } = start();
  await raise(1);
  discard(0);
  expect(fences.epochOf(scope)).toBe(-1);
});

test('only the record in force is copied, also when it is found corrupt', async () => {
  const { fences, committer, appended, raise, commit, turn } = start();
  await raise(1);
  commit(0);
  await fences.copy('other', { file: 1, offset: 0 }, committer);
  void fences.copy(scope, { file: 2, offset: 0 }, committer);
  void fences.copy(scope, { file: 1, offset: 8 }, committer);
  const verify = (isGood: boolean) =>
    fences.verify(scope, '1 1 0', { heads: { isGood: async () => isGood }, committer });
  expect([await verify(true), appended.length]).toEqual([true, 1]);
  const rewritten = verify(false);
  await turn();
  commit(1);
  expect([await rewritten, appended.length]).toEqual([false, 2]);
});

test('a fence checks for space, and a known one needs no lookup', async () => {
  const { fences, decide, forgottenUs, committer, raise, commit } = start();
  await raise(1);
  commit(0);
  expect(committer.checkSpace).toHaveBeenCalledTimes(1);
  const fence = { scope, epoch: 1 };
  const keys = () => fences.addPurgeFenceKey(fences.addKeys([], fence)).length;
  expect([keys(), fences.addReferenceFenceKey([], undefined)]).toEqual([2, []]);
  const check = (one: typeof fence) =>
    decide(
      () => fences.addKeys([], one),
      () => fences.checkRow(one),
    );
  await check(fence);
  await check({ scope: 'other', epoch: 0 });
  expect([await forgottenUs(), keys()]).toEqual([0, 0]);
  const more = Array.from({ length: 4095 }, (_, at) => ({ scope: `s${at}`, epoch: 0 }));
  await Promise.all(more.map(check));
  expect(keys()).toBe(1);
});
