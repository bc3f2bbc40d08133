/** Every sequence of up to four operations against a model, or of five with `--thorough`. */
// @slow
import { expect, test } from 'vitest';
import { casesOf } from '#common/testing/cases';
import { checkSequences } from '../testing/volume-model.ts';

const depth = casesOf({ usual: 4, all: 5 });

test.each([
  { hasRetention: true, depth, openSteps: 0 },
  { hasRetention: false, depth: depth - 1, openSteps: 0 },
  { hasRetention: true, depth: depth - 1, openSteps: depth },
  { hasRetention: false, depth: depth - 1, openSteps: depth, unitBytes: 16_384 },
])('every sequence keeps all content, and can be freed: %o', { timeout: 7_200_000 }, async (of) => {
  expect(await checkSequences(of)).toBeGreaterThan(7 ** of.depth);
});
