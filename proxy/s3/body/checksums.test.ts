import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { UploadedPart } from '#objects';
import { S3Failure } from '../reply/s3-failure.ts';
import { readHead } from '../request/request-head.ts';
import {
  type ChecksumAlgorithm,
  checksumAlgorithms,
  loadChecksum,
  startChecksum,
} from './checksum-algorithms.ts';
import { CrcCombiner } from './crc-combine.ts';
import { declaredChecksum } from './declared-checksum.ts';
import { checksumPlan, combineParts } from './multipart-checksum.ts';

async function digestOf(algorithm: ChecksumAlgorithm, ...pieces: Buffer[]): Promise<Buffer> {
  const running = await startChecksum(algorithm);
  for (const piece of pieces) running.update(piece);
  return running.digest();
}

/** The check values for "123456789", from the CRC catalogue and the reference implementations. */
test.each([
  ['crc32', 'cbf43926'],
  ['crc32c', 'e3069283'],
  ['crc64nvme', 'ae8b14860a799888'],
  ['sha1', 'f7c3bc1d808e04732adf679965ccc34ca7ae3441'],
  ['sha256', '15e2b0d3c33891ebb0f1ef609ec419420c20e320ce94c65fbc8c3312448eb225'],
  [
    'sha512',
    'd9e6762dd1c8eaf6d61b3c6192fc408d4d6d5f1176d0c29169bc24e71c3f274ad27fcd5811b313d681f7e55ec02d73d499c95455b6b5bb503acf574fba8ffe85',
  ],
  ['md5', '25f9e794323b453885f5181f1b624d0b'],
  ['xxhash64', '8cb841db40e6ae83'],
  ['xxhash3', '72dcb18b67a17dff'],
  ['xxhash128', '33119477ede5dcd5e9716427681d5860'],
] as const)('%s of the check string', async (algorithm, hex) => {
  const pieces = ['1234', '5', '6789'].map((text) => Buffer.from(text));
  expect((await digestOf(algorithm, ...pieces)).toString('hex')).toBe(hex);
});

test.each([
  ['crc64nvme', 'ae8b14860a799888'],
  ['xxhash64', '8cb841db40e6ae83'],
  ['xxhash3', '72dcb18b67a17dff'],
  ['xxhash128', '33119477ede5dcd5e9716427681d5860'],
] as const)('%s keeps two interleaved bodies apart', async (algorithm, hex) => {
  const one = await startChecksum(algorithm);
  const other = await startChecksum(algorithm);
  one.update(Buffer.from('1234'));
  other.update(Buffer.from('something else'));
  one.update(Buffer.from('56789'));
  expect(other.digest()).toEqual(await digestOf(algorithm, Buffer.from('something else')));
  expect(one.digest().toString('hex')).toBe(hex);
});

test.each(['crc32', 'crc32c', 'crc64nvme'] as const)('%s combines', async (algorithm) => {
  const parts = fc.array(fc.uint8Array({ maxLength: 50 }), { maxLength: 6 });
  await fc.assert(
    fc.asyncProperty(parts, async (arrays) => {
      const buffers = arrays.map((array) => Buffer.from(array));
      const combiner = new CrcCombiner(algorithm);
      for (const buffer of buffers)
        combiner.append(await digestOf(algorithm, buffer), buffer.length);
      expect(combiner.digest()).toEqual(await digestOf(algorithm, Buffer.concat(buffers)));
    }),
    { numRuns: 60, seed: 3 },
  );
});

function partOf(number: number, checksums: Record<string, string>, size: number): UploadedPart {
  return { number, size, etag: `${number}`, modifiedUs: 0, checksums };
}

describe('multipart objects', () => {
  const pieces = [Buffer.from('first'), Buffer.from('second')];

  async function partsWith(algorithm: ChecksumAlgorithm): Promise<UploadedPart[]> {
    const digests = await Promise.all(pieces.map((piece) => digestOf(algorithm, piece)));
    return digests.map((digest, at) =>
      partOf(at + 1, { [algorithm]: digest.toString('base64') }, pieces[at]?.length ?? 0),
    );
  }

  test('a full-object checksum equals that of the whole body', async () => {
    for (const algorithm of ['crc32', 'crc32c', 'crc64nvme'] as const) {
      const plan = checksumPlan(algorithm, 'FULL_OBJECT');
      const whole = (await digestOf(algorithm, ...pieces)).toString('base64');
      const combined = combineParts(plan, await partsWith(algorithm), {
        declared: [],
        start: await loadChecksum(algorithm),
      });
      expect(combined).toEqual({ [algorithm]: whole, type: 'FULL_OBJECT' });
    }
  });

  test.each(checksumAlgorithms.filter((name) => name !== 'crc64nvme'))(
    'a composite checksum is the checksum of the part checksums: %s',
    async (algorithm) => {
      const digests = await Promise.all(pieces.map((piece) => digestOf(algorithm, piece)));
      const whole = (await digestOf(algorithm, ...digests)).toString('base64');
      const start = await loadChecksum(algorithm);
      const plan = checksumPlan(algorithm, undefined);
      const combined = combineParts(plan, await partsWith(algorithm), { declared: [], start });
      expect(combined).toEqual({ [algorithm]: `${whole}-2`, type: 'COMPOSITE' });
    },
  );

  test('a part listed with a different checksum is rejected', async () => {
    const declared = [{ number: 1, etag: '1', checksums: { crc32: 'AAAAAA==' } }];
    const parts = await partsWith('crc32');
    const start = await loadChecksum('crc32');
    const plan = checksumPlan('crc32', undefined);
    expect(() => combineParts(plan, parts, { declared, start })).toThrow(S3Failure);
  });

  test('invalid combinations of algorithm and type are rejected', () => {
    expect(() => checksumPlan('sha1', 'FULL_OBJECT')).toThrow(S3Failure);
    expect(() => checksumPlan('crc64nvme', 'COMPOSITE')).toThrow(S3Failure);
    expect(() => checksumPlan('crc32', 'NONSENSE')).toThrow(S3Failure);
    expect(() => checksumPlan(undefined, 'COMPOSITE')).toThrow(S3Failure);
    expect(checksumPlan('crc64nvme', undefined)?.type).toBe('FULL_OBJECT');
  });
});

describe('declared checksums', () => {
  const declared = (headers: Readonly<Record<string, string>>, trailers = false) =>
    declaredChecksum(readHead('PUT', '/', Object.entries(headers).flat()), trailers);

  test('have their value in a header or a trailer', () => {
    expect(declared({ 'x-amz-checksum-crc32': 'AAAAAA==' })).toEqual({
      algorithm: 'crc32',
      value: 'AAAAAA==',
    });
    expect(declared({ 'x-amz-trailer': 'x-amz-checksum-sha1' }, true)).toEqual({
      algorithm: 'sha1',
      value: undefined,
    });
    expect(declared({})).toBeUndefined();
  });

  test.each([
    ['two values', { 'x-amz-checksum-crc32': 'AAAAAA==', 'x-amz-checksum-crc32c': 'AAAAAA==' }],
    ['a value of the wrong length', { 'x-amz-checksum-sha256': 'AAAAAA==' }],
    ['a value that is not base64', { 'x-amz-checksum-crc32': '????????' }],
    ['a name without a value', { 'x-amz-sdk-checksum-algorithm': 'CRC32' }],
    ['an unknown name', { 'x-amz-sdk-checksum-algorithm': 'CRC16' }],
    ['a trailer in a body without trailers', { 'x-amz-trailer': 'x-amz-checksum-crc32' }],
  ])('%s is refused', (_, headers) => {
    expect(() => declared(headers)).toThrow(S3Failure);
  });

  test.each(checksumAlgorithms)('%s can be named in capitals', (algorithm) => {
    const headers = {
      'x-amz-sdk-checksum-algorithm': algorithm.toUpperCase(),
      'x-amz-trailer': `x-amz-checksum-${algorithm}`,
    };
    expect(declared(headers, true)?.algorithm).toBe(algorithm);
  });
});
