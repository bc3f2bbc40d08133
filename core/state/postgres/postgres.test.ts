/** Behavior that is specific to PostgreSQL. */
// @needs postgresql
import { AsyncLocalStorage } from 'node:async_hooks';
import { sql } from 'kysely';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { isFailure } from '#common';
import { until } from '#common/testing/until';
import { tablesOf } from '../index.ts';
import { postgresServer, TestDatabase } from '../testing/engines.ts';
import { fruits, rowOf, type Tables } from '../testing/fruits.ts';

let database: TestDatabase;
beforeEach(() => {
  database = new TestDatabase('postgres');
});
afterEach(() => database.remove());

const failureOf = (promise: Promise<unknown>) =>
  promise.then(
    () => 'no failure',
    (error: unknown) => (isFailure(error) ? `${error.kind} ${error.code}` : String(error)),
  );

describe('state on PostgreSQL', () => {
  it('reports an unreachable database, and recovers when it is back', async () => {
    const state = await database.open([fruits]);
    const db = state.db.$extendTables<Tables>();
    await db.insertInto('fruit').values(rowOf('a')).execute();
    const server = postgresServer();
    server.down();
    const read = () => db.selectFrom('fruit').select('id').execute();
    expect(await failureOf(read())).toBe('unreachable state-away');
    expect(await failureOf(database.open([fruits]))).toBe('unreachable state-away');
    server.up();
    await until(async () => expect(await failureOf(read())).toBe('no failure'));
    expect(await read()).toEqual([{ id: 'a' }]);
  });

  it('retries a transaction after a conflict', async () => {
    const state = await database.open([fruits]);
    const db = state.db.$extendTables<Tables>();
    await db.insertInto('fruit').values(rowOf('a', 0)).execute();
    let attempts = 0;
    const told: number[] = [];
    // The concurrent writer runs outside the transaction, which may take no second connection.
    const somebodyElse = AsyncLocalStorage.snapshot();
    await state.transaction(async (transaction) => {
      attempts++;
      const mine = transaction.$extendTables<Tables>();
      await mine.selectFrom('fruit').selectAll().execute();
      // The concurrent writer wins the first attempt.
      const change = () => db.updateTable('fruit').set({ amount: 5 }).execute();
      if (attempts === 1) await somebodyElse(change);
      await mine
        .updateTable('fruit')
        .set((set) => ({ amount: set('amount', '+', 1) }))
        .execute();
      state.afterCommit(transaction, () => told.push(attempts));
    });
    expect([attempts, told]).toEqual([2, [2]]);
    expect((await db.selectFrom('fruit').selectAll().executeTakeFirst())?.amount).toBe(6);
  });

  it('ends a transaction that takes too long', async () => {
    const state = await database.open([], { settings: { transactionTimeoutMs: 123_000 } });
    const { rows } = await sql`show statement_timeout`.execute(state.db);
    expect(rows).toEqual([{ statement_timeout: '123s' }]);
    const idle = state.transaction(async (transaction) => {
      await sql`set local statement_timeout = 1`.execute(transaction);
      await sql`select pg_sleep(600)`.execute(transaction);
    });
    expect(await failureOf(idle)).toBe('busy transaction-expired');
  });

  it('rejects text that it cannot store, and a missing database', async () => {
    const state = await database.open([fruits]);
    const db = state.db.$extendTables<Tables>();
    const bad = { ...rowOf('a'), name: 'nul \0' };
    expect(await failureOf(db.insertInto('fruit').values(bad).execute())).toBe('invalid bad-text');
    const url = database.settings.url.replace(/\/test\d+\?/, '/nowhere?');
    expect(await failureOf(database.open([fruits], { settings: { url } }))).toBe(
      'missing state-missing',
    );
  });
});

it('fails a transaction that takes a second connection, which could deadlock the pool', async () => {
  const state = await database.open([fruits]);
  const failure = await failureOf(
    state.transaction(() =>
      state.db.$extendTables<Tables>().selectFrom('fruit').selectAll().execute(),
    ),
  );
  expect(failure).toBe('bug second-connection');
});

describe('a connection that ends in a transaction', () => {
  it.each([{}, { lock: 'fruit' }])(
    'fails as unreachable, and the next transaction succeeds (%o)',
    async (options) => {
      const state = await database.open([fruits]);
      const failure = await failureOf(
        state.transaction(async (transaction) => {
          await sql`select pg_terminate_backend(pg_backend_pid())`.execute(transaction);
        }, options),
      );
      expect(failure).toBe('unreachable state-away');
      const count = await state.transaction(
        (transaction) => tablesOf<Tables>(transaction).selectFrom('fruit').selectAll().execute(),
        options,
      );
      expect(count).toEqual([]);
    },
  );
});
