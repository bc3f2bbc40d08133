import { expect, test } from 'vitest';
import { VirtualClock } from '#common';
import type { PendingItem } from './election/failover-mode.ts';
import { joinStep } from './join-step.ts';

function joining(pending: PendingItem[], problems: string[] = []) {
  const clock = new VirtualClock();
  return {
    clock,
    step: joinStep({ clock, pending: async () => pending, problems: () => problems }),
  };
}

test('a join waits without a limit for pending work, and finishes when there is none', async () => {
  const pending = [{ text: 'copying' }];
  const { clock, step } = joining(pending);
  expect(await step()).toBe('copying');
  await clock.advance(3_600_000);
  expect(await step()).toBe('copying');
  pending.pop();
  expect(await step()).toBeUndefined();
});

test('a join does not wait for a replica that is down', async () => {
  const down: PendingItem = { text: 'down', cause: 'replica-down' };
  expect(await joining([down]).step()).toBeUndefined();
  expect(await joining([down, { text: 'copying' }]).step()).toBe('copying');
});

test.each<[string, PendingItem[], string[]]>([
  [
    'a failed migration',
    [{ text: 'copying' }, { text: 'no space', cause: 'migration-failed' }],
    [],
  ],
  ['a problem of the joining member', [{ text: 'copying' }], ['no space']],
])('%s fails the join after 30 seconds', async (_, pending, problems) => {
  const { clock, step } = joining(pending, problems);
  expect(await step()).toBe('no space');
  await clock.advance(30_000);
  expect(await step()).toBe('no space');
  await clock.advance(1);
  await expect(step()).rejects.toMatchObject({
    code: 'failover-not-armed',
    message: expect.stringContaining('Cause: no space'),
  });
});

test("the join's 30-second limit restarts when a problem clears and returns", async () => {
  const problems = ['no space'];
  const { clock, step } = joining([], problems);
  await step();
  await clock.advance(29_000);
  problems.pop();
  expect(await step()).toBeUndefined();
  problems.push('no space');
  await clock.advance(29_000);
  expect(await step()).toBe('no space');
});
