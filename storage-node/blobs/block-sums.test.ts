import { crc32c } from '@node-rs/crc32';
import { expect, test } from 'vitest';
import { BlockSums, blockBytes, blocksMatch, combineBlockSums, sumsOf } from './block-sums.ts';

const id = 'a'.repeat(32);

/** The reference: checksums computed without sharing. */
function plainTable(chunks: readonly Buffer[]): Buffer {
  const whole = Buffer.concat(chunks);
  const sums: Buffer[] = [];
  for (let at = 0; at < whole.length; at += blockBytes) {
    const sum = Buffer.alloc(4);
    sum.writeUInt32LE(crc32c(whole.subarray(at, at + blockBytes)));
    sums.push(sum);
  }
  return Buffer.concat(sums);
}

const lists = [[100], [blockBytes - 1, 2, blockBytes], [3 * blockBytes + 5], [blockBytes]].map(
  (lengths, list) =>
    lengths.map((length, at) => Buffer.alloc(length, `${list}:${at}:${'x'.repeat(list)}`)),
);

test('replicas that receive the same chunk lists compute the same checksums, in any order', () => {
  const replicas = [new BlockSums(id), new BlockSums(id), new BlockSums(id)];
  for (const list of lists) for (const sums of replicas) sums.addAll(list);
  const expected = plainTable(lists.flat());
  for (const sums of replicas) {
    expect(sums.length).toBe(lists.flat().reduce((sum, chunk) => sum + chunk.length, 0));
    const table = sums.finish();
    expect(table).toEqual(expected);
    expect(blocksMatch(table, 0, Buffer.concat(lists.flat()))).toBe(true);
  }
});

test('checksums are recomputed if a chunk list is refilled, or reused at another offset or blob', () => {
  const list = [Buffer.alloc(1000, 'one')];
  const twice = new BlockSums(id);
  twice.addAll(list);
  twice.addAll(list);
  expect(twice.finish()).toEqual(plainTable([...list, ...list]));
  list[0] = Buffer.alloc(1000, 'two');
  expect(sumsOf(id, list)).toEqual(plainTable(list));
  list[0].fill('three');
  expect(sumsOf('b'.repeat(32), list)).toEqual(plainTable(list));
});

test("a blob's CRC is derived from the CRCs of its blocks", () => {
  const bytes = Buffer.from(Array.from({ length: 3 * blockBytes + 7 }, (_, at) => (at * at) >> 3));
  const lengths = [1, 4, blockBytes - 1, blockBytes, blockBytes + 1, 2 * blockBytes, bytes.length];
  for (const length of lengths) {
    const piece = bytes.subarray(0, length);
    expect(combineBlockSums(sumsOf(id, [piece]), length)).toBe(crc32c(piece));
  }
  expect(combineBlockSums(Buffer.alloc(0), 0)).toBe(0);
});

test('checksums are shared only for the same chunks, at the same place in the same blob', () => {
  const [one, two] = [Buffer.alloc(10, 'one'), Buffer.alloc(10, 'two')];
  /** The first chunk of the list changes in place, so shared checksums differ from fresh ones. */
  const shares = (leads: readonly Buffer[], change: (list: Buffer[]) => unknown, other = id) => {
    const list = [Buffer.from(one), two];
    const replicas = [new BlockSums(id), new BlockSums(other)];
    for (const [at, sums] of replicas.entries()) sums.addAll(leads.slice(at, at + 1));
    replicas[0]?.addAll(list);
    list[0]?.fill('changed');
    change(list);
    replicas[1]?.addAll(list);
    return !replicas[1]?.finish().equals(plainTable([...leads.slice(1), ...list]));
  };
  const same = () => undefined;
  expect(shares([one, one], same)).toBe(true);
  expect(shares([one, one], same, 'b'.repeat(32))).toBe(false);
  expect(shares([one, two], same)).toBe(false);
  expect(shares([Buffer.alloc(0), Buffer.alloc(blockBytes)], same)).toBe(false);
  expect(shares([], (list) => list.push(one))).toBe(false);
  expect(shares([], (list) => list.splice(1, 1, one))).toBe(false);
});

test.each([[[0]], [[blockBytes]], [[10, 20]], [[]]])('the table of the chunks %j', (lengths) => {
  const chunks = lengths.map((length) => Buffer.alloc(length, 'x'));
  expect(sumsOf(id, chunks)).toEqual(plainTable(chunks));
});
