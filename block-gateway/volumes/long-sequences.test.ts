/** Every sequence of up to four operations against a model, or of five with `--thorough`. */
// @slow
import { expect, test } from 'vitest';
import { casesOf } from '#common/testing/cases';
import { checkSequences, steps, VolumeModel } from '../testing/volume-model.ts';

const depth = casesOf({ usual: 4, all: 5 });

test.each([
  { hasRetention: true, depth, openSteps: 0 },
  { hasRetention: false, depth: depth - 1, openSteps: 0 },
  { hasRetention: true, depth: depth - 1, openSteps: depth },
  { hasRetention: false, depth: depth - 1, openSteps: depth, unitBytes: 16_384 },
])('every sequence keeps all content, and can be freed: %o', { timeout: 7_200_000 }, async (of) => {
  expect(await checkSequences(of)).toBeGreaterThan(7 ** of.depth);
});

test.each([true, false])('a clone outgrows its deleted parent (retention: %s)', async (retains) => {
  for (const first of steps)
    for (const second of steps) {
      const model = await VolumeModel.create(retains, 512);
      for (const step of ['clone', 'delete the volume', first, second] as const)
        if (model.possible.includes(step)) await model.apply(step);
      const keepsParent = await model.outgrow();
      await model.check();
      // Only the clone's own snapshots and clones may still read the parent.
      const mayKeep = [first, second].some((step) => /^(snapshot|clone|back up)$/.test(step));
      expect(keepsParent && !mayKeep, model.history.join(', ')).toBe(false);
      await model.erase();
    }
});
