import { expect, test, vi } from 'vitest';
import { isFailure } from '#common';
import { withCode } from '#common/testing/failures';
import { blobReadBytesMax, localBlobReadBytesMax } from '#wire';
import { ScriptedReplicas } from '../testing/scripted-replicas.ts';
import { BlobPlaces } from './blob-places.ts';
import { absenceQuorum, BlobReader } from './blob-reader.ts';
import { BlobRepair } from './blob-repair.ts';

const id = 'a'.repeat(32);

/** A letter for each of three primaries and two handoffs: `.` has the blob, and `-` lacks it. */
async function start(devices: string) {
  const world = new ScriptedReplicas({ devices: 5 });
  const key = { id, hash: world.core.hasher.ofBlob(id) };
  for (const [at, letter] of [...devices].entries())
    if (letter === '.') await world.device(at).memory.putBlob(key, [Buffer.from('data')], {});
  world.script('readBlob', devices).script('statBlob', devices);
  const repair = new BlobRepair(world.core);
  const repaired: number[] = [];
  vi.spyOn(repair, 'later').mockImplementation((_, device) => void repaired.push(device));
  return {
    world,
    repaired,
    reader: new BlobReader(world.core, repair, new BlobPlaces(world.core)),
  };
}

const codeOf = (error: unknown) => (isFailure(error) ? error.code : error);

test.each([
  ['.----', 'data', []],
  ['-c.--', 'data', [0, 1]],
  ['x.---', 'data', []],
  ['----.', 'data', []],
  ['--x--', 'blob-missing', []],
  ['--h--', 'blob-missing', []],
  ['-xx--', 'no-quorum', []],
  ['----x', 'no-quorum', []],
  ['c----', 'blob-corrupt', [0]],
  ['---c-', 'blob-corrupt', []],
  ['c-x--', 'no-quorum', [0]],
])('a read of %s gives %s, and repairs %j', async (devices, result, stale) => {
  const { world, reader, repaired } = await start(devices);
  const found = await world.run(reader.read(id, 0, 4)).then(String, codeOf);
  expect([found, repaired]).toEqual([result, stale]);
});

test.each([
  ['--h--', true],
  ['-xh--', false],
])('with %s, the last primary is left behind: %s', async (devices, isLeft) => {
  const { world, reader } = await start(devices);
  await Promise.allSettled([world.run(reader.read(id, 0, 4))]);
  expect(world.core.replica(2).isStraggler).toBe(isLeft);
});

test.each([
  ['-.---', 4],
  ['-----', undefined],
  ['-xx--', 'no-quorum'],
])('a search of %s gives %s', async (devices, result) => {
  const { world, reader } = await start(devices);
  expect(await world.run(reader.find(id)).then((info) => info?.length, codeOf)).toBe(result);
});

test('during a move, absence is proven for the smaller ring too', () => {
  const { all } = new ScriptedReplicas({ devices: 4 }).core;
  expect([all, Object.assign([...all], { newcomers: 1 })].map(absenceQuorum)).toEqual([2, 3]);
});

test('a range consists of whole numbers within the limit', async () => {
  const { world, reader } = await start('...--');
  for (const length of [0, blobReadBytesMax]) await world.run(reader.read(id, 0, length));
  const ranges = [0.5, -1].flatMap((bad) => [[bad, 1] as const, [0, bad] as const]);
  for (const [offset, length] of [...ranges, [0, blobReadBytesMax + 1] as const])
    expect(() => reader.read(id, offset, length)).toThrow(withCode('bad-range'));
  const tooLong = localBlobReadBytesMax + 1;
  expect(() => reader.readForStream(id, 0, tooLong)).toThrow(withCode('bad-range'));
});
