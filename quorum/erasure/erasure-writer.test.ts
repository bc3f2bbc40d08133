import { expect, test, vi } from 'vitest';
import { crc32c } from '#common';
import { withCode } from '#common/testing/failures';
import { blobBytesMax } from '#wire';
import { BlobRepair } from '../blobs/blob-repair.ts';
import type { BlobOptions } from '../blobs.ts';
import { fixedPlacement } from '../placement.ts';
import { ScriptedReplicas } from '../testing/scripted-replicas.ts';
import { codedId } from './code.ts';
import { ErasureBlobWriter } from './erasure-writer.ts';
import { FragmentLocator, fragmentKey } from './fragment-locator.ts';
import { FragmentTargets } from './fragment-targets.ts';
import { segmentBytes } from './layout.ts';
import { encodeTrailer, fragmentBytes } from './trailer.ts';

/** Three of the four fragments are a quorum. */
const code = { k: 2, m: 2 };
const key = { id: codedId('a'.repeat(32), code), code, hash: 0 };
const data = Buffer.from('data');

function start(world = new ScriptedReplicas({ devices: 8 }), options: BlobOptions = {}) {
  const { core } = world;
  const places = new FragmentLocator(core, () => fixedPlacement([0, 1, 2, 3]));
  const targets = new FragmentTargets(core, places, key);
  const replicate = async () => ({ id: 'replicated', length: 0 });
  const parts = { core, places, targets, repair: new BlobRepair(core), replicate };
  const writer = new ErasureBlobWriter(parts, key, options);
  /** Returns the number of fragments on each device. */
  const commit = async () => {
    expect((await world.run(writer.commit())).id).toBe(key.id);
    const lists = world.devices.map(({ memory }) => memory.listBlobs({ limit: 9 }));
    return (await Promise.all(lists)).map(({ length }) => length).join('');
  };
  return { world, places, targets, writer, commit };
}

test('each fragment ends with the length and checksum of all chunks', async () => {
  const { world, writer, commit } = start();
  await writer.append([data, data]);
  expect(await commit()).toBe('11110000');
  const whole = { blobId: key.id, code, blobLength: 8, blobSum: crc32c(data, crc32c(data)) };
  const trailer = encodeTrailer({ ...whole, index: 3 });
  const stored = await world.device(3).memory.readBlob(fragmentKey(key, 3), 0, 1000);
  expect(stored.subarray(-trailer.length)).toEqual(trailer);
});

test('a chunk is released once, when no device needs any of its bytes', async () => {
  const world = new ScriptedReplicas({ devices: 4 });
  const kept: (() => void)[] = [];
  // The devices keep the first segment, and copy the others.
  const append = async (_: unknown, onReleased = () => {}) =>
    void (kept.length < 4 ? kept.push(onReleased) : onReleased());
  const sink = { append, commit: async () => {}, abort: async () => {} };
  for (const { memory } of world.devices) vi.spyOn(memory, 'openBlob').mockResolvedValue(sink);
  const { writer, commit } = start(world);
  const segment = Buffer.alloc(segmentBytes);
  const released: string[] = [];
  const write = (name: string, chunk: Buffer) =>
    world.run(writer.append([chunk], () => released.push(name))).then(() => released.join(''));
  expect(await write('a', segment)).toBe('');
  await writer.append([data]);
  expect(await write('b', data)).toBe('');
  expect(await write('c', segment)).toBe('b');
  await commit();
  expect(released).not.toContain('a');
  for (const release of kept) release();
  expect([released.join(''), world.callsOf('append')[0]]).toEqual(['bca', 4]);
});

test('an empty blob has only trailers, and the devices get the options', async () => {
  const world = new ScriptedReplicas({ devices: 4 });
  const opened = vi.spyOn(world.device(0).memory, 'openBlob');
  await start(world).commit();
  expect(world.callsOf('append')).toEqual([1, 1, 1, 1]);
  await start(world, { frees: true, lengthHint: 4 }).writer.opened();
  const options = opened.mock.calls.map((call) => call[1]);
  expect(options).toStrictEqual([{}, { frees: true, lengthHint: fragmentBytes(code, 4) }]);
});

test('an append fails without a quorum, beyond the limit, and after the end', async () => {
  const { writer, commit } = start(new ScriptedReplicas({ devices: 4 }).script('openBlob', 'xx'));
  await expect(writer.append([data])).rejects.toThrow(withCode('no-quorum'));
  const huge: Buffer = Object.create(data, { length: { value: blobBytesMax } });
  await expect(writer.append([huge])).rejects.toThrow(withCode('blob-too-large'));
  await writer.abort();
  await expect(writer.append([data])).rejects.toThrow(withCode('blob-writer-closed'));
  await expect(commit()).rejects.toThrow(withCode('blob-writer-closed'));
});

test('fragments that are no quorum are replaced by replicas', async () => {
  const { world, writer, targets } = start();
  vi.spyOn(targets, 'isQuorum').mockReturnValue(false);
  expect((await world.run(writer.commit())).id).toBe('replicated');
});

test.each([
  [[1, 0, 6, 7], '', '', '11110011'],
  [[4, 5, 6, 7], 'x', '', '01110111'],
  [[4, 5, 6, 7], '', 'c', '11110111'],
  [[4, 5, 6, 7], '', 'cx', 'no-quorum'],
  [[0, 5, 6, 7], 'x', 'xc', 'no-quorum'],
])(
  'after a move to %j, with the commits "%s" and the reads "%s", the devices have %s',
  async (owners, commits, reads, held) => {
    const { world, places, writer, commit } = start();
    world.script('commit', commits).script('readBlob', reads);
    await writer.append([data]);
    places.follow(() => fixedPlacement(owners));
    expect(await commit().catch(({ code }) => code)).toBe(held);
  },
);

test('without a ring change, a commit looks for no new owners', async () => {
  const { places, commit } = start();
  const lookups = vi.spyOn(places, 'owners');
  await commit();
  expect(lookups).not.toHaveBeenCalled();
});
