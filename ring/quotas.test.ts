import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { planQuotas } from './quotas.ts';
import type { RingSpec } from './spec.ts';
import { evenSplit, planTargets } from './targets.ts';
import { anySpec, anyWeight } from './testing.ts';
import { buildTree } from './tree.ts';

/** The quotas by domain, given the current assignment. */
function plan({ devices, partPower, replicas, overload }: RingSpec, held?: Int32Array): Int32Array {
  const tree = buildTree(devices);
  const partitions = 2 ** partPower;
  const slots = Math.trunc(replicas * partitions);
  const targets = planTargets(tree, slots / partitions, overload);
  const allowed = evenSplit(tree, slots / partitions, Math.ceil);
  const of = {
    tree,
    targets,
    allowed,
    partitions,
    slots,
    held: held ?? new Int32Array(tree.domains),
  };
  return planQuotas(of).map((quota, domain) => (tree.deviceAt[domain] === -1 ? 0 : quota));
}

test('quotas are stable if nothing changes, whatever the previous assignment was', () => {
  fc.assert(
    fc.property(anySpec, anyWeight, (spec, weight) => {
      const first = plan(spec);
      expect(plan(spec, first)).toEqual(first);
      const devices = spec.devices.map((one) => (one.id === 0 ? { ...one, weight } : one));
      const changed = { ...spec, devices };
      const second = plan(changed, first);
      expect(plan(changed, second)).toEqual(second);
    }),
    { numRuns: 500 },
  );
});
