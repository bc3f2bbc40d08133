/** Each branch of a linearizable read, with a script for the replies. */
import { expect, test, vi } from 'vitest';
import { withCode } from '#common/testing/failures';
import { compareVersions } from '#wire';
import { key, ScriptedReplicas } from '../testing/scripted-replicas.ts';
import { RowReader } from './row-reader.ts';
import { RowRegister } from './row-register.ts';
import { RowRepair } from './row-repair.ts';

/** `held` has a digit for each device: the time of its row, which is also its text. 0 is none. */
async function start(held: string, { reads = '', accepts = '' } = {}) {
  const world = new ScriptedReplicas({ devices: held.length, replicas: held.length });
  world.script('readRow', reads).script('acceptRow', accepts);
  for (const [at, digit] of [...held].entries())
    if (digit !== '0') await world.hold([at], digit, { timeUs: Number(digit), coordinator: 2 });
  const repair = new RowRepair(world.core);
  const repaired: number[] = [];
  vi.spyOn(repair, 'later').mockImplementation((_, device) => void repaired.push(device));
  const reader = new RowReader(world.core, new RowRegister(world.core), repair);
  const read = async () => (await world.run(reader.read(key, true)))?.body?.toString();
  return { world, reader, read, repaired };
}

test.each([
  // held, reads, result, repaired, written back
  ['222', '', '2', [], '000'],
  ['122', '', '2', [0], '000'],
  ['211', '', '2', [1, 2], '011'],
  ['112', '.x.', '2', [0], '110'],
  ['22222', 'cc...', '2', [0, 1], '00000'],
])('a read of %s (%s) returns %s, and repairs %j', async (held, reads, text, stale, written) => {
  const { world, read, repaired } = await start(held, { reads });
  expect([await read(), world.callsOf('acceptRow').join('')]).toEqual([text, written]);
  expect(repaired).toEqual(stale);
});

test('a row that agrees is read once from a majority', async () => {
  const { world, read } = await start('222');
  await read();
  expect(world.callsOf('readRow')).toEqual([1, 1, 0]);
});

test("an empty row needs no second read, and makes this process's next write newer", async () => {
  const { world, reader } = await start('100');
  const version = { timeUs: world.clock.nowUs() + 1_000_000, coordinator: 2 };
  await world.hold([1], undefined, version);
  expect((await world.run(reader.read(key, true)))?.deleted).toBe(true);
  expect(world.callsOf('readRow')).toEqual([1, 1, 1]);
  expect(compareVersions(world.core.versions.next(key), version)).toBeGreaterThan(0);
});

test('a row that is overwritten before its body is read is first written to a majority', async () => {
  const { world, read } = await start('122', { reads: '... .w.' });
  expect(await read()).toBe('rival');
  const texts = (await world.rows()).map((row) => row?.meta.toString());
  expect(texts.filter((text) => text === 'rival').length).toBeGreaterThan(1);
});

test('a write-back does not count a device that is being refilled', async () => {
  const { read } = await start('211', { accepts: '.xr' });
  expect(await read()).toBe('1');
});

test('a rejected write-back starts the read again, after a backoff', async () => {
  const { world, read } = await start('211', { accepts: '.ww' });
  expect([await read(), world.core.backoffs]).toEqual(['rival', [1]]);
  expect(world.callsOf('prepareRow')).toEqual([0, 0, 0]);
});

test('if full devices reject the write-back, the version of a majority is returned', async () => {
  expect(await (await start('211', { accepts: '.ff' })).read()).toBe('1');
});

test('without such a version, only full devices are asked again, and only once', async () => {
  expect(await (await start('321', { accepts: '.ff' })).read()).toBe('3');
  await expect((await start('321', { accepts: '.xx' })).read()).rejects.toThrow(
    withCode('no-quorum'),
  );
  await expect((await start('321', { accepts: '.ff .ff' })).read()).rejects.toThrow(
    withCode('device-full'),
  );
});

test('rows whose keys differ only at the end are read from different replicas', async () => {
  const { world, reader } = await start('000');
  for (const sort of ['key-1', 'key-2', 'key-3'])
    await world.run(reader.read({ ...key, sort }, false));
  expect(world.callsOf('readRow')).toEqual([2, 2, 2]);
});

test('a slow replica is replaced, and its late reply is dropped', async () => {
  const { world, read } = await start('222');
  const late = Promise.withResolvers<undefined>();
  vi.spyOn(world.device(1).memory, 'readRow').mockReturnValue(late.promise);
  expect([await read(), world.callsOf('readRow')]).toEqual(['2', [1, 1, 1]]);
  late.resolve(undefined);
  await world.clock.advance(0);
});
