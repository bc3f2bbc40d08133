/** How many devices must store a fence, and how many must answer behind it. */
import { describe, expect, test } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { referenceFenceScope } from '#wire';
import { lookUpFenced } from './blobs/fenced-lookup.ts';
import { Fences } from './fences.ts';
import { fixedPlacement } from './placement.ts';
import { quorumFailure } from './quorum.ts';
import { ReferenceClock } from './rows/held-references.ts';
import { epochInForceOf, isRowFenced, raiseRowFence } from './rows/row-fences.ts';
import { rowOf, ScriptedReplicas } from './testing/scripted-replicas.ts';
import { TestReplicas } from './testing/world.ts';

const fence = { scope: 'v', epoch: 2 };
const codeOf = (work: Promise<unknown>) =>
  work.then(
    () => 'raised',
    (error: Failure) => error.code,
  );

describe('a fence on blobs', () => {
  const twoSets = {
    ...fixedPlacement([0, 1, 2]),
    replicaSets: () => [
      [0, 1, 2],
      [1, 2, 3],
    ],
  };

  test.each([
    ['x..x', 'raised'],
    ['.x..', 'raised'],
    ['..xx', 'no-quorum'],
    ['xx..', 'no-quorum'],
  ])('needs a blocking set of each set of primaries (%s)', async (replies, code) => {
    const world = new ScriptedReplicas({ devices: 4 });
    const fences = new Fences(world.core);
    await world.run(fences.raise(fence));
    world.script('raiseFence', replies).core.placement = twoSets;
    expect(await codeOf(world.run(fences.raise(fence)))).toBe(code);
  });

  test('fails if a device has a higher one', async () => {
    const world = new ScriptedReplicas();
    await world.device(0).memory.raiseFence({ ...fence, epoch: 3 });
    await expect(world.run(new Fences(world.core).raise(fence))).rejects.toMatchObject({
      code: 'fenced',
      facts: { inForce: 3 },
    });
  });
});

describe('a fence on rows', () => {
  test('needs a majority of the primaries, and is complete with all', async () => {
    const raise = (replies: string) => {
      const world = new ScriptedReplicas({ devices: 4 }).script('raiseFence', replies);
      return world.run(raiseRowFence(world.core, fence, [0]));
    };
    expect(await (await raise('...x')).isComplete).toBe(true);
    expect(await (await raise('x...')).isComplete).toBe(false);
    await expect(raise('xx..')).rejects.toThrow(withCode('no-quorum'));
  });

  test('is reported with the highest epoch that a device has named', () => {
    const failures = [3, 5].map((epochInForce, device) => ({
      device,
      error: new Failure('denied', 'row-fenced', 'Fenced', { facts: { epochInForce } }),
    }));
    const failure = quorumFailure('write', failures);
    const others = [{ code: 'row-fenced' }, new Failure('denied', 'fenced', 'Fenced')];
    expect([failure, ...others].map(epochInForceOf)).toEqual([5, 0, 0]);
    expect([failure, ...others].map(isRowFenced)).toEqual([true, false, false]);
  });
});

describe('a lookup behind a fence', () => {
  function lookUp(world: ScriptedReplicas, replies: string) {
    world.script('status', replies);
    return world.run(lookUpFenced(world.core, { hash: 0, fence, ask: (one) => one.status() }));
  }

  test('waits for a blocking set, even if the remaining device is suspect', async () => {
    const world = new ScriptedReplicas();
    world.silence(2);
    expect(await lookUp(world, '.xs')).toHaveLength(2);
  });

  test('waits briefly for the others, unless they have been late twice', async () => {
    const world = new ScriptedReplicas({ devices: 5, replicas: 5 });
    expect(await lookUp(world, '...ss')).toHaveLength(5);
    for (let round = 0; round < 2; round++) expect(await lookUp(world, '...hh')).toHaveLength(3);
    expect(await lookUp(world, '...ss')).toHaveLength(3);
  });
});

test.each(['put', 'update'])(
  'a %s behind the reference fence moves the clock there',
  async (how) => {
    const world = new TestReplicas();
    const references = new ReferenceClock(world.clock);
    const tables = references.observing(world.cluster().tables);
    const epoch = world.clock.nowUs() + 1_000_000;
    for (const { memory } of world.devices)
      await memory.raiseFence({ scope: referenceFenceScope, epoch });
    const write = () => {
      const ref = { table: 't', partition: 'p', sort: 's' };
      const value = { ...rowOf('blob'), heldSinceUs: references.heldSinceUs() };
      return world.run<unknown>(
        how === 'put' ? tables.put(ref, value) : tables.update(ref, () => value),
      );
    };
    await expect(write()).rejects.toThrow(withCode('no-quorum', 'garbage collection'));
    const other = new Error('no fence');
    expect(() => references.observe(other)).toThrow(other);
    expect(references.heldSinceUs()).toBe(epoch);
    await write();
  },
);
