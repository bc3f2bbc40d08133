import { expect, test } from 'vitest';
import { MemoryDisk } from '#common';
import { blockBytes, sumsOf } from './block-sums.ts';
import { isIntact } from './is-intact.ts';

const header = Buffer.alloc(8192, 'header ');

test.each([0, 100, 65 * blockBytes + 5])(
  'a file of %i bytes is intact unless it is cut, or changed in its header or any piece',
  async (length) => {
    const content = Buffer.alloc(length, 'content');
    const whole = Buffer.concat([header, content]);
    const blob = { header, length, table: sumsOf('id', [content]) };
    const file = await new MemoryDisk().open('/blob', 'create');
    await file.write([whole], 0);
    for (const at of [0, Math.min(whole.length - 1, header.length), whole.length - 1]) {
      await file.write([Buffer.of(whole.readUInt8(at) ^ 1)], at);
      expect(await isIntact(file, blob)).toBe(false);
      await file.write([whole.subarray(at, at + 1)], at);
    }
    expect(await isIntact(file, blob)).toBe(true);
    // The bytes are right, as stale ones in a reused buffer may be.
    const short = {
      ...file,
      read: (target: Buffer, at: number) => file.read(target, at).then((n) => n - 1),
    };
    expect(await isIntact(short, blob)).toBe(false);
  },
);
