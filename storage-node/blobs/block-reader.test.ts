import { expect, test, vi } from 'vitest';
import { type DiskFile, Gate, MemoryDisk } from '#common';
import { BlockReader } from './block-reader.ts';
import { blockBytes, sumsOf } from './block-sums.ts';

const content = Buffer.alloc(16 * blockBytes - 5, 'content ');
const blocks = { table: sumsOf('id', [content]), first: 0, position: 8, bytes: content.length };
const gate = new Gate({ name: 'disk', inFlightMax: 1, waitingMax: 1 });

/** The page cache has the file up to `cachedBytes`. */
async function fileOf(bytes: Buffer, cachedBytes: number): Promise<DiskFile> {
  const file = await new MemoryDisk().open('/blob', 'create');
  await file.write([bytes], blocks.position);
  return {
    ...file,
    readCached: (target, position) =>
      file.readNow(target.subarray(0, Math.max(0, cachedBytes - position)), position),
  };
}

test.each([0, 300_000, Number.POSITIVE_INFINITY])(
  'with %d bytes cached, reads all data and detects a flipped bit or a truncated file',
  async (cachedBytes) => {
    const reader = new BlockReader(gate);
    const target = Buffer.alloc(content.length);
    const read = async (bytes: Buffer) =>
      reader.read(await fileOf(bytes, cachedBytes), blocks, target);
    expect(await read(content)).toBe(true);
    expect(target.equals(content)).toBe(true);
    expect(await read(content.subarray(0, -1))).toBe(false);
    for (const at of [0, 290_000, content.length - 1]) {
      const flipped = Buffer.from(content);
      flipped.writeUInt8(flipped.readUInt8(at) ^ 1, at);
      expect(await read(flipped)).toBe(false);
    }
  },
);

test('a reader that hits only the page cache yields to the event loop', async () => {
  const reader = new BlockReader(gate);
  const file = await fileOf(content, Number.POSITIVE_INFINITY);
  let hadTurn = false;
  setImmediate(() => {
    hadTurn = true;
  });
  for (let count = 0; count < 3; count++)
    await reader.read(file, blocks, Buffer.alloc(content.length));
  expect(hadTurn).toBe(true);
});

test('only what the page cache lacks goes to a thread, and all of a cold read', async () => {
  const threadBytes = async (cachedBytes: number, isCold: boolean) => {
    const file = await fileOf(content, cachedBytes);
    const read = vi.spyOn(file, 'read');
    await new BlockReader(gate).read(file, { ...blocks, isCold }, Buffer.alloc(content.length));
    return read.mock.calls.map(([target]) => target.length);
  };
  expect(await threadBytes(Number.POSITIVE_INFINITY, false)).toEqual([]);
  expect(await threadBytes(600_000, false)).toEqual([content.length - 8 * blockBytes]);
  expect(await threadBytes(Number.POSITIVE_INFINITY, true)).toEqual([content.length]);
});

test('a reader yields after every 2 MiB', () => {
  const reader = new BlockReader(gate);
  const yields = [2 ** 21, 1, 1].map((bytes) => reader.pace(bytes) !== undefined);
  expect(yields).toEqual([false, true, false]);
});

test.each([0, 20])('a raw read with %i bytes cached detects a short file', async (cachedBytes) => {
  const file = await fileOf(content.subarray(0, 12), cachedBytes);
  const read = vi.spyOn(file, 'read');
  const [reader, target] = [new BlockReader(gate), Buffer.alloc(12)];
  expect([await reader.readRaw(file, 8, target), target]).toEqual([true, content.subarray(0, 12)]);
  expect(read).toHaveBeenCalledTimes(cachedBytes === 0 ? 1 : 0);
  expect(await reader.readRaw(file, 9, target)).toBe(false);
});
