import { execFileSync } from 'node:child_process';
import { createCRC64 } from 'hash-wasm';
import { expect, test } from 'vitest';
import { seededRandom } from '../random.ts';
import { Crc64Nvme } from './crc64.ts';

test('interleaved bodies have the check values of the NVM command set', () => {
  const bodies = [Buffer.from('123456789'), Buffer.alloc(4096), Buffer.alloc(4096, 0xff)];
  const streams = bodies.map((body) => ({ body, sum: new Crc64Nvme() }));
  for (const { body, sum } of streams) sum.update(body.subarray(0, 5));
  for (const { body, sum } of streams) sum.update(body.subarray(5));
  expect(streams.map(({ sum }) => sum.digest().toString('hex'))).toEqual([
    'ae8b14860a799888',
    '6482d367eb22b64e',
    'c0ddba7302eca3ac',
  ]);
});

test('it matches another implementation around the lengths of a remainder and a slice', async () => {
  const other = await createCRC64('9a6c9329ac4bc9b5');
  const random = seededRandom(7);
  const pool = Buffer.alloc(530_000, random.bytes(20_011));
  for (const near of [20, 3408, 6816, 262_144, 524_288])
    for (let length = near - 20; length < near + 20; length++) {
      const cut = random.below(100);
      const sum = new Crc64Nvme();
      sum.update(pool.subarray(0, cut));
      sum.update(pool.subarray(cut, cut + length));
      const expected = other.init().update(pool.subarray(0, cut + length));
      expect(sum.digest().toString('hex'), `${length}`).toBe(expected.digest('hex'));
    }
});

test("it needs no SIMD, which QEMU's default processor lacks", () => {
  const program = `
    import { Crc64Nvme } from '${new URL('./crc64.ts', import.meta.url)}';
    const sum = new Crc64Nvme();
    sum.update(Buffer.alloc(4096, 0xff));
    process.stdout.write(sum.digest().toString('hex'));`;
  const flags = ['--no-enable-sse4-1', '--input-type=module', '--eval', program];
  expect(execFileSync(process.execPath, flags, { encoding: 'utf8' })).toBe('c0ddba7302eca3ac');
});
