/** Short sequences of operations against a model. `long-sequences.test.ts` has longer ones. */
import { expect, test } from 'vitest';
import { checkSequences } from '../testing/volume-model.ts';

test('every sequence of two operations keeps all content, and can be freed', async () => {
  expect(await checkSequences({ hasRetention: true, depth: 2, openSteps: 1 })).toBe(86);
});
