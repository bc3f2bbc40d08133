import Type from 'typebox';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock } from '#common';
import { dayUs } from '#common/testing/jumping-clock';
import { until } from '#common/testing/until';
import { findRow, updateRows } from '#core/state';
import { TestDatabase } from '../state/testing/engines.ts';
import { declareWorkflow, operationMigrations } from './index.ts';
import type { OperationTables } from './record.ts';
import { openSample } from './testing/sample.ts';

test('an operation that began to wait while the clock was ahead continues afterwards', async () => {
  let jumpUs = 8 * dayUs;
  const run = async () => (jumpUs === 0 ? undefined : { againAfterMs: 3_600_000 });
  const steps = [{ name: 'wait', timeoutMs: 600_000, retriesMax: 0, run }];
  const database = new TestDatabase('sqlite');
  const state = await database.open([operationMigrations]);
  const { operations, close } = await openSample(database.folder, {
    workflows: [declareWorkflow({ name: 'wait', input: Type.Object({}), steps })],
    clock: { ...systemClock, nowUs: () => systemClock.nowUs() + jumpUs },
    settings: { leaseMs: 300 },
    state,
  });
  onTestFinished(async () => {
    await close();
    await database.remove();
  });
  const { id } = await operations.start({ workflow: 'wait', input: {} });
  const row = () => findRow(state.db.$extendTables<OperationTables>(), 'operation', { id });
  await until(async () =>
    expect((await row())?.due_at_us).toBeGreaterThan(systemClock.nowUs() + jumpUs + 60e6),
  );
  // As after the crash of its owner.
  const leased = { owner: 'other', lease_until_us: systemClock.nowUs() + jumpUs };
  await updateRows(state.db.$extendTables<OperationTables>(), 'operation', { id }, leased);
  jumpUs = 0;
  await until(async () => expect((await row())?.state).toBe('succeeded'));
});
