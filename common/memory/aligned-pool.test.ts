import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { giveBack, shareLoan } from '../lent-buffers.ts';
import { seededRandom } from '../random.ts';
import { loadKoffi } from '../system/koffi.ts';
import { AlignedPool, isAligned } from './aligned-pool.ts';
import { allocateRegion, allocateWasmRegion } from './aligned-region.ts';

const mib = 1024 * 1024;

describe.each([
  ['mapped memory', allocateRegion],
  ['WebAssembly memory', allocateWasmRegion],
])('a pool of %s', (_name, allocate) => {
  test('lends aligned pieces that never overlap, also while it shrinks', () => {
    const pool = new AlignedPool(64 * mib, allocate);
    const random = seededRandom(1);
    const held = new Map<number, Buffer>();
    for (let step = 0; step < 300; step++) {
      const mark = 1 + random.below(12);
      const old = held.get(mark) ?? Buffer.alloc(0);
      expect(old.equals(Buffer.alloc(old.length, mark))).toBe(true);
      giveBack(old);
      const piece = pool.take(1 + random.below(2 ** (10 + random.below(13)))).fill(mark);
      expect(loadKoffi().address(piece) % 4096n).toBe(0n);
      expect([isAligned(piece), isAligned(piece.subarray(1))]).toEqual([true, false]);
      held.set(mark, piece);
      if (step % 100 === 90) pool.shrink();
    }
    for (const piece of held.values()) giveBack(piece);
    pool.shrink();
    expect(pool.allocatedBytes).toBe(0);
  });

  test('stops at its limit, and reuses a piece after its last view', () => {
    const pool = new AlignedPool(2 * mib, allocate);
    const whole = pool.take(2 * mib);
    const part = shareLoan(whole, 10, 20);
    giveBack(whole);
    expect(isAligned(pool.take(4096))).toBe(false);
    giveBack(part);
    expect(isAligned(pool.take(4096))).toBe(true);
  });

  test('recovers from pieces that are never returned', async () => {
    const pool = new AlignedPool(2 * mib, allocate);
    expect([1, 2, 3].map(() => isAligned(pool.take(mib)))).toEqual([true, true, false]);
    setFlagsFromString('--expose-gc');
    await runInNewContext('gc')({ type: 'major', execution: 'async' });
    setFlagsFromString('--no-expose-gc');
    await until(() => expect(pool.allocatedBytes).toBe(0));
  });
});
