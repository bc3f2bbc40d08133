import { expect, test } from 'vitest';
import { partial } from '#common/testing/partial';
import { renderMachines } from './machines.ts';

const anyMachine = 'This cloud survives the loss of any one machine.';
const largest = 'The largest loss that its data survives is that of any one';

test.each([
  [true, 'machine', [anyMachine]],
  [true, 'zone', [anyMachine, `${largest} zone.`]],
  [false, 'machine', [`${largest} machine.`]],
] as const)('a survived loss is stated once (%s, %s)', (survives, domain, expected) => {
  const machines = ['a', 'b', 'c'].map((name) => ({
    ...({ name, address: name, kind: 'member', state: 'up', roundTripMs: null } as const),
    ifLost: { survives, consequences: [] },
  }));
  const resilience = { survives: domain, losesMajority: false };
  const lines = renderMachines(
    partial({ machines, regions: [], resilience, redundancy: { degraded: 0 } }),
  );
  expect(lines.filter((line) => line.includes('any one'))).toEqual(expected);
});
