import { expect, test } from 'vitest';
import { type DrainInput, type DrainMachine, planDrain } from './plan-drain.ts';

const afterMs = 1_800_000;
type State = Partial<DrainMachine> & { weight?: number; isUsable?: boolean };
const dead: State = { isDown: true };
const drained: State = { isDown: true, weight: 0 };

/** Five machines with one device each; `states` are those of the first. */
function plan(states: readonly State[], input: Partial<DrainInput> = {}) {
  const machines = [0, 1, 2, 3, 4].map((id) => {
    const { isDown = false, weight = 10, isUsable = !isDown, ...rest } = states[id] ?? {};
    const devices = [{ id, name: `d${id + 1}`, weight, isUsable }];
    return { name: `m${id + 1}`, isDown, forMs: afterMs, devices, ...rest };
  });
  const usual = { saved: {}, outOfService: undefined, nowMs: 0, findObstacle: () => undefined };
  const { lines, saved, weights } = planDrain({
    ...usual,
    machines,
    afterMs,
    ring: 'idle',
    ...input,
  });
  return { line: lines.get('m1'), change: { saved, weights } };
}

const nothing = { saved: {}, weights: {} };

test('a dead machine is drained after the delay, and its weights are saved', () => {
  const early = plan([{ ...dead, forMs: 600_000 }]);
  expect(early.change).toEqual(nothing);
  expect(early.line).toMatchObject({ state: 'scheduled', at: '1970-01-01T00:20:00.000Z' });
  for (const ring of ['idle', 'changing'] as const)
    expect(plan([dead], { ring }).change).toEqual({ saved: { 0: 10 }, weights: { 0: 0 } });
});

test.each<[string, State, Partial<DrainInput>]>([
  ['other machines are down (m2)', { ...dead, forMs: 1 }, {}],
  ['device d2 is not healthy', { isUsable: false }, {}],
  ['m2 is in maintenance', {}, { outOfService: 'm2' }],
  ['a ring change is paused', {}, { ring: 'held' }],
  ['cloud.drainAfterMs is 0', {}, { afterMs: 0 }],
  ['no room', {}, { findObstacle: () => 'no room' }],
])('no drain while %s', (why, second, input) => {
  const { line, change } = plan([dead, second], input);
  expect(change).toEqual(nothing);
  expect(line).toMatchObject({ state: 'blocked', text: expect.stringContaining(why) });
});

test('a machine in maintenance is not drained', () => {
  expect(plan([dead], { outOfService: 'm1' })).toEqual({ line: undefined, change: nothing });
});

test('a drained machine does not prevent the next drain', () => {
  const { line, change } = plan([drained, dead], { saved: { 0: 7 } });
  expect(change).toEqual({ saved: { 0: 7, 1: 10 }, weights: { 1: 0 } });
  expect(line?.state).toBe('drained');
});

test('weights return once the machine has stayed up and the device is healthy', () => {
  const saved = { 0: 7 };
  for (const state of [drained, { forMs: 5_000 }, { isUsable: false }])
    expect(plan([{ weight: 0, ...state }], { saved }).change).toEqual({ saved, weights: {} });
  expect(plan([{ weight: 0 }], { saved }).change).toEqual({ saved, weights: saved });
});

test('a returned machine takes the place of one that has died since', () => {
  expect(plan([{ weight: 0 }, dead], { saved: { 0: 7 } }).change.weights).toEqual({ 0: 7, 1: 0 });
});

test("an operator's weights and removals stay", () => {
  expect(plan([{ weight: 0 }]).change).toEqual(nothing);
  expect(plan([{ weight: 3 }], { saved: { 0: 7, 99: 7 } }).change).toEqual(nothing);
});
