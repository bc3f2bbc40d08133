import { expect, test, vi } from 'vitest';
import { memoryThreads } from '#common';
import { compareVersions } from '#wire';
import { TestReplicas } from '../testing/world.ts';

/** Worker 1 has its slice. */
const ref = { table: 'object', partition: 'c@1', sort: 'a' };
const value = { meta: Buffer.from('one'), bytes: 3, body: Buffer.alloc(0) };

function start(seed = 1) {
  const world = new TestReplicas({ seed });
  const { clock, random } = world;
  for (const { faults } of world.devices) faults.delayMsMax = 4;
  const threads = memoryThreads(3, (deliver) => clock.after(random.unit(), deliver));
  const workers = threads.map((one) => world.cluster(0, { threads: one }).tables);
  const worker = (at: number) => workers[at % 3] ?? expect.unreachable();
  return { world, threads, worker };
}

test('a write makes one call between threads, and a compare-and-set two', async () => {
  const { world, threads, worker } = start();
  const spies = threads.map((one) => vi.spyOn(one, 'call'));
  const calls = () => spies.flatMap((spy) => spy.mock.calls.map(([to, name]) => `${to} ${name}`));
  await world.run(worker(0).put(ref, value));
  await world.run(worker(0).update(ref, () => 'delete'));
  expect(calls()).toEqual(['1 write row', '1 read row', '1 write row']);
});

test('every worker raises a counter, and no update is lost or fails', async () => {
  const { world, worker } = start();
  const raise = (at: number) =>
    worker(at).update(ref, (row) => ({ ...value, bytes: (row?.bytes ?? 0) + 1 }));
  await world.run(Promise.all(Array.from({ length: 60 }, (_, at) => raise(at))));
  expect((await world.run(worker(0).get(ref)))?.bytes).toBe(60);
});

test.each(['put', 'delete'] as const)(
  'an update and an unconditional %s of one row succeed together on any two workers',
  async (kind) => {
    for (let seed = 1; seed <= 24; seed++) {
      const { world, worker } = start(seed);
      const [updater, writer] = [worker(seed % 2 ? 0 : 2), worker(seed)];
      const updated = { ...value, meta: Buffer.from('two') };
      const write = () => (kind === 'put' ? writer.put(ref, value) : writer.delete(ref));
      const later = world.clock.sleep(seed).then(write);
      const [update, plain] = await world.run(
        Promise.all([updater.update(ref, () => updated), later]),
      );
      const isUpdateLast = compareVersions(update.version ?? plain.version, plain.version) > 0;
      const last = isUpdateLast ? updated : kind === 'put' ? value : undefined;
      expect((await world.run(writer.get(ref)))?.meta).toEqual(last?.meta);
      // The later one saw the earlier one.
      if (isUpdateLast)
        expect(update.previous?.meta).toEqual(kind === 'put' ? value.meta : undefined);
      else expect(plain.previous?.meta).toEqual(updated.meta);
    }
  },
);
