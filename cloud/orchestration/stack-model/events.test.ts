import { afterAll, expect, test } from 'vitest';
import { orchestrationMigrations } from '#core/schemas/orchestration/migrations/index';
import { TestDatabase } from '../../../core/state/testing/engines.ts';
import type { StackCore } from '../core.ts';
import type { StackTables } from '../tables.ts';
import { writeEvents } from './events.ts';

const database = new TestDatabase('sqlite');
afterAll(() => database.remove());

test('event times increase strictly even when the clock stands still', async () => {
  const state = await database.open([orchestrationMigrations]);
  let ids = 0;
  const core = {
    nowUs: () => 1_000,
    newId: () => String(ids++),
    settings: { eventsPerStack: 100 },
  } as Partial<StackCore> as StackCore;
  const event = (name: string) => ({
    stack_id: 's',
    resource_name: name,
    physical_id: null,
    type: 't',
    action: 'UPDATE',
    status: 'COMPLETE',
    reason: '',
  });
  for (const names of [['a', 'b'], ['c'], ['d', 'e']])
    await state.transaction((tx) =>
      writeEvents(core, tx.$extendTables<StackTables>(), names.map(event)),
    );
  const db = state.db.$extendTables<StackTables>();
  const rows = await db.selectFrom('stack_event').selectAll().orderBy('at_us').execute();
  expect(rows.map((one) => one.resource_name)).toEqual(['a', 'b', 'c', 'd', 'e']);
  expect(new Set(rows.map((one) => one.at_us)).size).toBe(5);
});
