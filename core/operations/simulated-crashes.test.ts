/** The crash test harness, with simulated crashes. `kill-nine.test.ts` kills real processes. */
// @slow
// @also postgresql
import * as fs from 'node:fs';
import { describe, expect, it } from 'vitest';
import { engines, TestDatabase } from '../state/testing/engines.ts';
import { operationMigrations } from './index.ts';
import { crashTestWorkflow } from './testing/crash-test.ts';
import { openSample } from './testing/sample.ts';

describe.each(engines)('simulated crashes of a workflow on %s', (engine) => {
  it.each([
    { fails: false, state: 'succeeded', made: ['child.made', 'first.made', 'third.made'] },
    { fails: true, state: 'failed', made: [] },
  ])('never stop the sample workflow from ending as $state', async ({ fails, state, made }) => {
    const { points } = await crashTestWorkflow(async () => {
      const database = new TestDatabase(engine);
      const { folder } = database;
      const shared = await database.open([operationMigrations]);
      return {
        open: (reached) => openSample(folder, { reached, state: shared }),
        start: async (operations) => {
          const input = { folder, fails };
          return (await operations.start({ workflow: 'sample.make', input })).id;
        },
        check: async (operation, diedAt) => {
          const found = fs.readdirSync(folder).filter((name) => name.endsWith('.made'));
          expect([diedAt, operation.state, found.sort()]).toEqual([diedAt, state, made]);
        },
        remove: () => database.remove(),
      };
    });
    expect(points.length).toBeGreaterThanOrEqual(fails ? 22 : 16);
  });
});
