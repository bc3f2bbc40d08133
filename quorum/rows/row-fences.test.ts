import { expect, test } from 'vitest';
import type { WriteOptions } from '../tables.ts';
import { TestReplicas, thrownBy } from '../testing/world.ts';
import { InterruptedWrite } from './row-fences.ts';

const ref = { table: 't', partition: 'p', sort: 'a' };
const fenceAt = (epoch: number) => ({ scope: 'c/00', epoch });
const rowOf = (text: string) => ({ meta: Buffer.from(text), bytes: 0, body: Buffer.alloc(0) });

test.each([
  ['absent', undefined],
  ['present', 'old'],
])('a write that is withdrawn between two fences leaves the row %s', async (_, before) => {
  const world = new TestReplicas();
  const { tables } = world.cluster();
  if (before !== undefined) await world.run(tables.put(ref, rowOf(before)));
  const raise = (epoch: number, devices: readonly number[]) =>
    Promise.all(devices.map((at) => world.device(at).memory.raiseFence(fenceAt(epoch))));
  const put = (epoch: number, options: WriteOptions) =>
    thrownBy(world.run(tables.put({ ...ref, fence: fenceAt(epoch) }, rowOf('new'), options)));
  const attemptsOf = (error: unknown) =>
    error instanceof InterruptedWrite ? error.attempt : expect.unreachable(String(error));
  const refusal = new Error('the caller no longer allows the write');
  const refuse = () => {
    throw refusal;
  };

  await raise(1, [1, 2]);
  const first = attemptsOf(await put(0, {}));
  // The second fence arrives after the prepare, so one replica accepts the superseding rewrite.
  for (const at of [0, 2]) {
    const { service } = world.device(at);
    const accept = service.acceptRow.bind(service);
    service.acceptRow = (write) => raise(2, [at]).then(() => accept(write));
  }
  const second = attemptsOf(await put(1, { resume: first, allow: refuse }));
  expect(await put(2, { resume: second, allow: refuse })).toBe(refusal);
  const row = await world.run(tables.get({ ...ref, fence: fenceAt(2) }));
  expect(row?.meta.toString()).toBe(before);
});
