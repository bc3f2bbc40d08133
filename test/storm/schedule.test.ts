import { expect, test } from 'vitest';
import { type FaultKind, faultKinds } from '../../cli/testbed/fault-kinds.ts';
import { planRounds } from './schedule.ts';

function plan(seed: number, members: number, kinds: readonly FaultKind[] = faultKinds) {
  const rounds = planRounds({ seed, members, kinds });
  return Array.from({ length: 300 }, () => rounds.next().value);
}

test('a seed determines the rounds, and every kind comes before any is repeated', () => {
  expect(plan(1, 5)).toEqual(plan(1, 5));
  expect(plan(1, 5)).not.toEqual(plan(2, 5));
  const faults = plan(1, 5).flatMap((round) => round.faults);
  const first = faults.slice(0, faultKinds.length).map(({ kind }) => kind);
  expect(first.sort()).toEqual([...faultKinds].sort());
  expect(faults.some(({ kind, seconds }) => kind === 'delay' && seconds >= 120)).toBe(true);
  expect(new Set(plan(1, 5).map(({ target }) => target)).size).toBe(7);
});

test('two faults overlap, on different members and links, and are never both rollbacks', () => {
  const pairs = plan(3, 5).flatMap(({ faults: [first, second] }) =>
    first && second ? { first, second } : [],
  );
  expect(pairs.length).toBeGreaterThan(100);
  for (const { first, second } of pairs) {
    expect(second.afterSeconds).toBeLessThan(first.seconds);
    expect([first.slot, second.peerSlot]).not.toContain(second.slot);
    expect([second.peerSlot, second.slot]).not.toEqual([first.slot, first.peerSlot]);
  }
  expect(plan(3, 5, ['rollback']).every(({ faults }) => faults.length === 1)).toBe(true);
});

test.each([3, 4])('%i members never have two faults among themselves at once', (members) => {
  for (const { faults } of plan(4, members))
    expect(faults.filter(({ kind }) => kind !== 'delay-clients').length).toBeLessThan(2);
});

test.each([1, 2, 3, 44, 961])(
  'half an hour of seed %i has every kind at least three times',
  (seed) => {
    const [rebootSeconds, recoverySeconds] = [10, 10];
    const kinds: FaultKind[] = [];
    let elapsed = 0;
    for (const { faults } of plan(seed, 5)) {
      if (elapsed > 1_800) break;
      kinds.push(...faults.map(({ kind }) => kind));
      const ends = faults.map(({ afterSeconds, seconds }) => afterSeconds + seconds);
      elapsed += Math.max(...ends) + rebootSeconds + recoverySeconds;
    }
    for (const kind of faultKinds)
      expect(kinds.filter((one) => one === kind).length, kind).toBeGreaterThanOrEqual(3);
  },
);
