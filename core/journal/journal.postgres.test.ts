/** The event feed's use of PostgreSQL's transaction IDs. */
// @needs postgresql
import { expect, it } from 'vitest';
import { systemClock, systemRandom } from '#common';
import { until } from '#common/testing/until';
import { TestDatabase } from '../state/testing/engines.ts';
import { Events, journalMigrations } from './index.ts';

it('continues the feed after a dump from a PostgreSQL server with higher transaction IDs', async (context) => {
  const database = new TestDatabase('postgres');
  context.onTestFinished(() => database.remove());
  const { db } = await database.open([journalMigrations]);
  const row = { xid: 9e9, id: 'a', type: 'dumped', at_us: 1, payload: '{}' };
  await db.$extendTables<{ event: typeof row }>().insertInto('event').values(row).execute();
  const state = await database.open([journalMigrations]);
  const events = new Events(state, systemClock, systemRandom);
  await state.transaction((tx) => events.emit(tx, { type: 'new' }));
  await until(async () =>
    expect(await events.list({ limit: 9 })).toMatchObject([
      { type: 'dumped', cursor: '9000000000.1' },
      { type: 'new' },
    ]),
  );
});
