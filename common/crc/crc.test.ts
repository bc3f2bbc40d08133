import { crc32c as byInstruction } from '@node-rs/crc32';
import { createCRC64 } from 'hash-wasm';
import { describe, expect, test } from 'vitest';
import { feature } from '../native/native-checksums.ts';
import { seededRandom } from '../random.ts';
import { builtChecksums } from '../testing/built-checksums.ts';
import { Crc64Nvme, crc32c } from './crc.ts';
import { type Crc32cCode, type Crc64Code, isCrc32cRight, isCrc64Right } from './crc-code.ts';
import { findIsal } from './isal.ts';
import { portableCrcs } from './portable.ts';

const [{ crcs: native }, { crcs: narrow }] = [
  await builtChecksums(),
  await builtChecksums(feature.clmul),
];
const random = seededRandom(7);
const pool = random.bytes(200_000);
/** Around the longest distances, the least that is divided, and the ends of pieces. */
const lengths = [
  0,
  70,
  140,
  210,
  266,
  876,
  8192,
  16_384 + 266,
  16_384 + 876,
  32_768,
  65_536,
  150_000,
].flatMap((near) => Array.from({ length: 70 }, (_, at) => Math.max(0, near - 35 + at)));

function somewhere(length: number): Buffer {
  const from = random.below(pool.length - length);
  return pool.subarray(from, from + length);
}

function crc64Of(...pieces: readonly Buffer[]): string {
  const sum = new Crc64Nvme();
  for (const piece of pieces) sum.update(piece);
  return sum.digest().toString('hex');
}

describe('CRC32C', () => {
  test('is that of the processor, at all lengths and after any other', () => {
    for (const length of lengths) {
      const [data, before] = [somewhere(length), random.below(2 ** 32)];
      expect(crc32c(data), `${length}`).toBe(byInstruction(data));
      expect(crc32c(data, before), `${length}`).toBe(byInstruction(data, before));
    }
  });
});

describe('CRC64NVME', () => {
  test('has the check values of the NVM command set', () => {
    expect(crc64Of(Buffer.from('123456789'))).toBe('ae8b14860a799888');
    expect(crc64Of(Buffer.alloc(4096))).toBe('6482d367eb22b64e');
    expect(crc64Of(Buffer.alloc(4096, 0xff))).toBe('c0ddba7302eca3ac');
  });

  test('is that of another implementation, however the bytes are cut', async () => {
    const other = await createCRC64('9a6c9329ac4bc9b5');
    for (const length of lengths) {
      const data = somewhere(length);
      const cut = random.below(length + 1);
      const expected = other.init().update(data).digest('hex');
      expect(crc64Of(data), `${length}`).toBe(expected);
      expect(crc64Of(data.subarray(0, cut), data.subarray(cut)), `${length}`).toBe(expected);
    }
  });

  test('keeps bodies apart that come in turns', () => {
    const [one, other] = [new Crc64Nvme(), new Crc64Nvme()];
    for (let at = 0; at < 50_000; at += 5000) {
      one.update(pool.subarray(at, at + 5000));
      other.update(Buffer.alloc(3000, at));
    }
    expect(one.digest().toString('hex')).toBe(crc64Of(pool.subarray(0, 50_000)));
  });
});

describe('implementations', () => {
  const isal = findIsal();

  test.each<readonly [string, Crc32cCode | undefined]>([
    ['WebAssembly', portableCrcs],
    ['ISA-L, from the package libisal2', isal.crc32c],
    ...[native ?? [], narrow ?? []].flat().map((code) => [code.name, code] as const),
  ])('CRC32C by %s is that of the processor', (_, code) => {
    expect(code && isCrc32cRight(code)).toBe(true);
    for (const length of lengths) {
      const [data, before] = [somewhere(length), random.below(2 ** 32)];
      expect(code?.crc32c(data, before), `${length}`).toBe(byInstruction(data, before));
    }
  });

  const wide: readonly Crc64Code[] = [
    portableCrcs,
    isal.crc64 ?? [],
    native ?? [],
    narrow ?? [],
  ].flat();
  test.each(wide)('CRC64NVME by $name is that of another implementation', async (code) => {
    expect(isCrc64Right(code)).toBe(true);
    const other = await createCRC64('9a6c9329ac4bc9b5');
    for (const length of lengths) {
      const [data, cut, sum] = [somewhere(length), random.below(length + 1), new Uint32Array(2)];
      code.crc64(data.subarray(0, cut), sum);
      code.crc64(data.subarray(cut), sum);
      const found = Buffer.from(sum.buffer).reverse().toString('hex');
      expect(found, `${length}`).toBe(other.init().update(data).digest('hex'));
    }
  });

  test('the self-test refuses one that is wrong for long inputs only', () => {
    const cut = (data: Uint8Array) => data.subarray(0, 4096);
    const name = 'wrong';
    expect(isCrc32cRight({ name, crc32c: (data, before) => crc32c(cut(data), before) })).toBe(
      false,
    );
    expect(isCrc64Right({ name, crc64: (data, sum) => portableCrcs.crc64(cut(data), sum) })).toBe(
      false,
    );
  });

  test('a library that is absent, or lacks the functions, offers nothing', () => {
    for (const file of ['libisal-absent.so.2', 'libm.so.6'])
      expect(findIsal(file)).toEqual({ crc32c: undefined, crc64: undefined });
  });
});
