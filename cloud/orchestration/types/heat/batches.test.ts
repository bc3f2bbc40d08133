/** Rolling updates obey the batch size, and keep enough members in service. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { type BatchState, orderByAge, orderByIndex, planBatches } from './batches.ts';

const numbers = (count: number) => Array.from({ length: count }, (_, index) => String(index));

test.each(['by index', 'by age'])(
  'a rolling update that orders members %s obeys its limits',
  (kind) => {
    const sizes = fc.record({
      before: fc.nat(8),
      size: fc.nat(8),
      batchMax: fc.integer({ min: 1, max: 4 }),
      inServiceMin: fc.nat(8),
    });
    fc.assert(
      fc.property(sizes, ({ before, size, batchMax, inServiceMin }) => {
        const first: BatchState = { members: numbers(before), fresh: new Set() };
        const by =
          kind === 'by age' ? orderByAge(before) : orderByIndex(numbers(size + batchMax), size);
        const stages = planBatches(first, size, { batchMax, inServiceMin, pauseMs: 0 }, by);
        let former = first;
        for (const stage of stages) {
          const changed = stage.members.filter(
            (one) => stage.fresh.has(one) && !former.fresh.has(one),
          );
          const served = stage.members.filter(
            (one) => former.members.includes(one) && !changed.includes(one),
          );
          expect(changed.length).toBeLessThanOrEqual(batchMax);
          expect(served.length).toBeGreaterThanOrEqual(
            Math.min(inServiceMin, size, former.members.length),
          );
          expect(new Set(stage.members).size).toBe(stage.members.length);
          former = stage;
        }
        expect(former.members).toHaveLength(size);
        expect(former.members.every((one) => former.fresh.has(one))).toBe(true);
        if (kind === 'by index') expect([...former.members].sort()).toEqual(numbers(size));
      }),
    );
  },
);
