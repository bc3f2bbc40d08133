import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { Digests } from './digests.ts';

/** Yields uneven chunks in one reused buffer, as a real source does. */
async function* lent(parts: number, seed: number): AsyncGenerator<Buffer> {
  const buffer = Buffer.alloc(700_001);
  for (let part = 0; part < parts; part++) yield buffer.fill((seed + part) % 251).subarray(part);
}

async function plainly(source: AsyncIterable<Buffer>) {
  const [md5, sha512] = [createHash('md5'), createHash('sha512')];
  for await (const bytes of source) {
    md5.update(bytes);
    sha512.update(bytes);
  }
  return { md5: md5.digest('hex'), sha512: sha512.digest('hex') };
}

it('hashes several streams concurrently, even if others are abandoned', async () => {
  const digests = new Digests();
  const hashed = async (parts: number, seed: number) => {
    let found: object = {};
    let bytes = 0;
    for await (const chunk of digests.of(lent(parts, seed), ['md5', 'sha512'], (hashes) => {
      found = hashes;
    }))
      bytes += chunk.length;
    return { found, bytes };
  };
  const [one, two, small, empty] = await Promise.all([
    hashed(9, 1),
    hashed(4, 2),
    hashed(1, 3),
    hashed(0, 3),
  ]);
  expect(one.found).toEqual(await plainly(lent(9, 1)));
  expect(two.found).toEqual(await plainly(lent(4, 2)));
  expect(small.found).toEqual(await plainly(lent(1, 3)));
  expect(empty.found).toEqual(await plainly(lent(0, 3)));
  expect(two.bytes).toBe(4 * 700_001 - 6);

  const told: object[] = [];
  for await (const _ of digests.of(lent(9, 4), ['sha512'], (found) => told.push(found))) break;
  expect(told).toEqual([]);
  expect((await hashed(2, 5)).found).toEqual(await plainly(lent(2, 5)));
});
