/** Short sequences of operations against a model. `long-sequences.test.ts` has longer ones. */
import { expect, test, vi } from 'vitest';
import { LongReads } from '../engine/reading/long-reads.ts';
import { checkSequences } from '../testing/volume-model.ts';

test('every sequence of two operations keeps all content, and can be freed', async () => {
  const take = vi.spyOn(LongReads.prototype, 'take');
  const options = { hasRetention: true, depth: 2, openSteps: 1, unitBytes: 16_384 };
  expect(await checkSequences(options)).toBe(86);
  expect(take).toHaveReturnedWith(true);
  take.mockRestore();
});
