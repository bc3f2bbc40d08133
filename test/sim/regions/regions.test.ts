// @slow
import { expect, test } from 'vitest';
import { simulateRegions } from './simulation.ts';

test('regions converge after faults, a rollback, and the replacement of one', async () => {
  const events: string[] = [];
  const onEvent = (line: string) => events.push(line);
  const { violations } = await simulateRegions({ seed: 17, days: 0.3, onEvent });
  expect(violations).toEqual([]);
  const expected = /is rolled back.*is lost.*are restored.*loses the row/s;
  expect(events.join('\n')).toMatch(expected);
});
