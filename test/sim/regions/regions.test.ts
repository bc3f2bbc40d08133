import { expect, test } from 'vitest';
import { simulateRegions } from './simulation.ts';

test('three regions converge after faults, a rollback, and the replacement of a region', async () => {
  const events: string[] = [];
  const onEvent = (line: string) => events.push(line);
  const { violations } = await simulateRegions({ seed: 7, days: 0.3, onEvent });
  expect(violations).toEqual([]);
  const expected = /is rolled back.*is lost.*are restored.*loses the row/s;
  expect(events.join('\n')).toMatch(expected);
});
