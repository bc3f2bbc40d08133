/** ISA-L gives the same fragments as the WebAssembly kernel. */
// @needs erasure
import { expect, test } from 'vitest';
import { assert, seededRandom } from '#common';
import { findIsalKernel } from './isal-kernel.ts';
import { sumFragments } from './kernel.ts';
import { ReedSolomon } from './reed-solomon.ts';

test('parity and recovered fragments are identical, for any shape, length and chunking', () => {
  const isal = findIsalKernel();
  assert(isal !== undefined, 'ISA-L is installed and passes its self-test');
  const random = seededRandom(1);
  const pool = random.bytes(100_000);
  for (let count = 0; count < 300; count++) {
    const [k, m] = [1 + random.below(14), 1 + random.below(8)];
    const length = 1 + random.below(count % 3 === 0 ? 100 : 20_000);
    // Unaligned, in up to three pieces, and sometimes shorter than the parity.
    const data = Array.from({ length: k }, () => {
      const from = random.below(pool.length - length);
      const run = pool.subarray(
        from,
        from + (random.below(4) === 0 ? random.below(length) : length),
      );
      const [one = 0, two = 0] = [0, 1].map(() => random.below(length)).sort((a, b) => a - b);
      return [run.subarray(0, one), run.subarray(one, two), run.subarray(two)];
    });
    const [fast, portable] = [new ReedSolomon(k, m, isal), new ReedSolomon(k, m, sumFragments)];
    const parity = portable.encode(data, length);
    expect(Buffer.concat(fast.encode(data, length)).equals(Buffer.concat(parity))).toBe(true);

    const all = [...data.map((pieces) => Buffer.concat(pieces, length)), ...parity];
    const lost = [...new Set(Array.from({ length: m }, () => random.below(k + m)))];
    const present = new Map(all.map((bytes, at) => [at, [bytes]]));
    for (const at of lost) present.delete(at);
    const recovered = Buffer.concat(fast.recover(present, lost, length));
    expect(recovered.equals(Buffer.concat(lost.flatMap((at) => all[at] ?? [])))).toBe(true);
  }
});

test('a library that is absent or lacks the functions is not used', () => {
  for (const file of ['libisal-absent.so.2', 'libm.so.6'])
    expect(findIsalKernel(file)).toBeUndefined();
});
