import { expect, onTestFinished, test } from 'vitest';
import { dayUs, JumpingClock } from '#common/testing/jumping-clock';
import { TestDatabase } from '../state/testing/engines.ts';
import { addUsage } from './counters.ts';
import { listUsage, usageMigrations } from './index.ts';

test('usage is not counted for a past month while the clock is behind', async () => {
  const database = new TestDatabase('sqlite');
  onTestFinished(() => database.remove());
  const [state, clock] = [await database.open([usageMigrations]), new JumpingClock()];
  clock.jumpUs = -40 * dayUs;
  const use = { kind: 'object-traffic', id: 'p', projectId: 'p', amounts: { bytes: 1 } } as const;
  await addUsage({ state, clock }, [use]);
  const spans = await listUsage(state.db, { fromUs: 0, toUs: Number.MAX_SAFE_INTEGER, limit: 9 });
  expect(spans.map(({ toUs }) => toUs)).toEqual([clock.trueUs()]);
});
