/** The format of a compressed blob, and what its reader makes of damage. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { zstdCompressSync } from 'node:zlib';
import { expect, test, vi } from 'vitest';
import { defaultsOf, isFailure, seededRandom, unlimitedMemory, VirtualClock } from '#common';
import { withCode } from '#common/testing/failures';
import { noise } from '#common/testing/noise';
import { ReferenceClock } from '#quorum';
import { blobBytesMax } from '#wire';
import { storeBody } from '../blobs/body-writer.ts';
import { spareBodyMemory } from '../blobs/spare-body-memory.ts';
import { storedLengthOf } from '../rows/blob-entries.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { FramePacker } from './frame-packer.ts';
import { FrameReader } from './frame-reader.ts';
import { frameBytes, unpackFrame } from './frames.ts';
import { looksRandom, shrinks } from './shrink.ts';

/** Two frames of Zstandard, and a short one that is stored as it is. */
const original = Buffer.concat([
  Buffer.alloc(frameBytes, 'the first frame '),
  Buffer.alloc(frameBytes, 'the second frame '),
  noise(600, 'the third frame'),
]);
const golden = fs.readFileSync(join(import.meta.dirname, 'golden/compressed-blob-v1.bin'));

function readerOf(stored: Buffer, length = original.length) {
  const reads: [offset: number, length: number][] = [];
  const reader = new FrameReader(
    {
      async *stream(_id, offset, bytes) {
        reads.push([offset, bytes]);
        for (let at = offset; at < Math.min(offset + bytes, stored.length); at += 100)
          yield stored.subarray(at, Math.min(at + 100, offset + bytes));
      },
    },
    unlimitedMemory,
  );
  const blob = { id: 'blob', length, storedLength: golden.length };
  return { reads, read: (at: number, bytes: number) => buffer(reader.stream(blob, at, bytes)) };
}

// The output of Zstandard may change between its releases, so the file is only decoded.
test('the golden blob reads as its original, in one read without the index', async () => {
  const { read, reads } = readerOf(golden);
  expect((await read(0, original.length)).equals(original)).toBe(true);
  expect(reads).toEqual([[0, golden.length - 12]]);
});

test('a range reads only its own frame, and the index once', async () => {
  const { read, reads } = readerOf(golden);
  for (const at of [70_000, 80_000])
    expect(await read(at, 4096)).toEqual(original.subarray(at, at + 4096));
  const [second = 0, third = 0] = [8, 4].map((back) => golden.readUInt32BE(golden.length - back));
  const frame = [second, third - second];
  expect(reads).toEqual([[golden.length - 12, 12], frame, frame]);
});

test('no changed byte and no truncation yields wrong data', async () => {
  const positions = [...golden.keys()].filter((at) => at < 130 || at >= golden.length - 20);
  const damages = positions.flatMap((at) => [
    golden.subarray(0, at),
    ...[1, 0x80].map((bit) => Buffer.from(golden).fill((golden[at] ?? 0) ^ bit, at, at + 1)),
  ]);
  let refused = 0;
  for (const [number, stored] of damages.entries())
    for (const [from, to] of [[0, original.length] as const, [70_000, 71_000] as const]) {
      const got = await readerOf(stored)
        .read(from, to - from)
        .catch((error: unknown) => error);
      if (isFailure(got) && got.code === 'blob-corrupt') refused += 1;
      else if (!(Buffer.isBuffer(got) && got.equals(original.subarray(from, to))))
        expect.fail(`damage ${number} gave ${got instanceof Error ? got.stack : 'other bytes'}`);
    }
  expect(refused).toBeGreaterThan(damages.length);
});

test('an index that points to another frame is an error', async () => {
  const stored = Buffer.from(golden);
  golden.copy(stored, golden.length - 8, golden.length - 12, golden.length - 8);
  await expect(readerOf(stored).read(70_000, 10)).rejects.toThrow(withCode('blob-corrupt'));
});

test('a frame that would expand beyond its length is refused', () => {
  const place = { blobId: 'blob', number: 0, length: frameBytes };
  const bomb = zstdCompressSync(Buffer.alloc(4 * 1024 * 1024));
  expect(() => unpackFrame(bomb, 0, place)).toThrow(withCode('blob-corrupt'));
});

test('the chunks in which a blob arrives do not change it', () => {
  const [whole, cut] = [new FramePacker(), new FramePacker()];
  whole.add([original]);
  for (let at = 0; at < original.length; at += 7001) cut.add([original.subarray(at, at + 7001)]);
  for (const packer of [whole, cut]) packer.end();
  expect(cut.drain()).toEqual(whole.drain());
});

test('a sample looks beyond the header of a file', () => {
  const [text, video] = [Buffer.alloc(200_000, 'some text '), noise(200_000, 'video')];
  expect(shrinks([video.subarray(0, 5_000), text])).toBe(true);
  expect(looksRandom([text.subarray(0, 3_000), video])).toBe(true);
  const slightlyUneven = Buffer.from(video.map((value) => value % 150));
  expect([looksRandom([slightlyUneven]), shrinks([slightlyUneven])]).toEqual([false, false]);
});

function storeStream(body: AsyncIterable<Buffer>, length: number) {
  const clock = new VirtualClock();
  const { blobs } = createMemoryCluster(seededRandom(1), clock);
  const open = vi.spyOn(blobs, 'open');
  const parts = {
    blobs,
    clock,
    referenceClock: new ReferenceClock(clock),
    spareBodyMemory: spareBodyMemory(0, unlimitedMemory),
    memoryBudget: unlimitedMemory,
  };
  const source = Object.assign(body, { md5: () => '' });
  const request = { container: { account: 'a' }, body: source, length, compresses: true };
  return {
    open,
    stored: storeBody(
      parts,
      { ...defaultsOf(objectSettings), bodyBufferBytes: frameBytes },
      request,
      () => {},
    ),
  };
}

test('a blob of which only the start shrinks ends before it outgrows a device', async () => {
  const batch = noise(frameBytes, 'video');
  async function* body() {
    // It saves less than the headers and the index of a whole blob take.
    yield Buffer.from(batch.map((value) => value % 105));
    for (let at = batch.length; at < blobBytesMax; at += batch.length) yield batch;
  }
  const { blobs } = await storeStream(body(), blobBytesMax).stored;
  expect(blobs).toHaveLength(2);
  expect(blobs.map(storedLengthOf)[0]).toBe(blobBytesMax);
});

test('a device is told the length that a blob will have when compressed', async () => {
  async function* body() {
    for (let at = 0; at < 4; at++) yield Buffer.from(noise(128 * 1024, `${at}`).toString('hex'));
  }
  const { open, stored } = storeStream(body(), 1024 * 1024);
  const [length = 0] = (await stored).blobs.map(storedLengthOf);
  expect((open.mock.lastCall?.[0]?.lengthHint ?? 0) / length).toBeCloseTo(1, 1);
});
