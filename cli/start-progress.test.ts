import { expect, test } from 'vitest';
import { processorMsOfTree } from '#common/system/processes';
import { waitWhileProgressing } from './start-progress.ts';

test.each([
  { start: 'computes in one step', steps: 0, workMs: 5_000, needs: 6, waits: 6 },
  { start: 'goes from step to step', steps: 9, workMs: 0, needs: 6, waits: 6 },
  { start: 'idles after two steps', steps: 2, workMs: 900, needs: 6, waits: 3 },
  { start: 'computes for ever', steps: 0, workMs: 120_000, needs: Infinity, waits: 30 },
])('a start that $start gets $waits rounds', async ({ steps, workMs, needs, waits }) => {
  let rounds = 0;
  const hasStarted = await waitWhileProgressing(
    () => ({ step: `step ${Math.min(rounds, steps)}`, processorMs: rounds * workMs }),
    async () => ++rounds === needs,
  );
  expect({ hasStarted, rounds }).toEqual({ hasStarted: needs === waits, rounds: waits });
});

test('the work of a child counts for its parent', () => {
  const own = processorMsOfTree(process.pid);
  expect(own).toBeGreaterThan(0);
  expect(processorMsOfTree(process.ppid)).toBeGreaterThanOrEqual(own);
});
