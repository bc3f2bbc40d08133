import { expect, test } from 'vitest';
import { giveBack, lendFor } from '#common';
import { KeyHasher } from '../key-hash.ts';
import { salt, TestReplicas } from '../testing/world.ts';

const ref = { table: 'objects', partition: 'p', sort: 'a' };
const content = Buffer.alloc(1_000, 'b');

/** A value whose body is overwritten as soon as it returns to its pool. */
function lentValue() {
  const loan = { isBack: false };
  const keep = (memory: Buffer) => {
    memory.fill(0);
    loan.isBack = true;
  };
  const body = lendFor({ keep }, Buffer.from(content), 0, content.length);
  return { loan, value: { meta: Buffer.from('m'), bytes: body.length, body } };
}

async function storedOn(world: TestReplicas, device: number): Promise<Buffer | undefined> {
  const hasher = new KeyHasher(salt);
  const key = { ...ref, hash: hasher.ofPartition(ref.table, ref.partition) };
  return (await world.device(device).memory.readRow(key, { body: true }))?.body;
}

test.each([
  ['a straggler', 500],
  ['a call past its deadline', 1_000_000],
])('a lent body stays intact for %s, and then returns', async (_name, delayMsMax) => {
  const world = new TestReplicas();
  world.device(2).faults.delayMsMax = delayMsMax;
  const { loan, value } = lentValue();
  await world.run(world.cluster().tables.put(ref, value));
  giveBack(value.body);
  expect(loan.isBack).toBe(false);
  await world.clock.advance(2 * delayMsMax);
  expect(await storedOn(world, 2)).toEqual(content);
  expect(loan.isBack).toBe(true);
});

test('a lent body is not reused after a call with an unknown outcome', async () => {
  const world = new TestReplicas();
  Object.assign(world.device(2).faults, { delayMsMax: 500, answerLoss: 1 });
  const { loan, value } = lentValue();
  await world.run(world.cluster().tables.put(ref, value));
  giveBack(value.body);
  await world.clock.advance(1_000);
  expect(await storedOn(world, 2)).toEqual(content);
  expect(loan.isBack).toBe(false);
});

test('the body of an update stays intact for its stragglers too', async () => {
  const world = new TestReplicas();
  world.device(2).faults.delayMsMax = 500;
  const { loan, value } = lentValue();
  await world.run(world.cluster().tables.update(ref, () => value));
  giveBack(value.body);
  await world.clock.advance(2_000);
  expect([await storedOn(world, 2), loan.isBack]).toEqual([content, true]);
});
