/** One seed of the cluster simulation with machines that go back to snapshots. */
// @slow

import { expect, test } from 'vitest';
import { simulateRollbacks } from '../simulation/simulation.ts';

test('rows stay linearizable when a machine goes back while others are down', async () => {
  const events: string[] = [];
  const onEvent = (line: string) => void events.push(line);
  const { violations } = await simulateRollbacks({ seed: 3, days: 0.01, workers: 1, onEvent });
  const command = './pileus sim --only rollbacks --seed 3 --days 0.01 --workers 1 --events';
  expect(violations, command).toEqual([]);
  expect(events.some((line) => line.includes('goes back'))).toBe(true);
});
