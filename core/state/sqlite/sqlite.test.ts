import { spawn } from 'node:child_process';
import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { fileURLToPath } from 'node:url';
import { sql } from 'kysely';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { isFailure, systemDisk, VirtualClock } from '#common';
import { TestDatabase } from '../testing/engines.ts';
import { fruits, rowOf, type Tables } from '../testing/fruits.ts';
import { sqliteFailure } from './failures.ts';

let database: TestDatabase;
beforeEach(() => {
  database = new TestDatabase('sqlite', { hasThread: true });
});
afterEach(() => database.remove());

const start = (migrations = [fruits], settings = {}) => database.open(migrations, { settings });
const failureOf = (promise: Promise<unknown>) =>
  promise.then(
    () => 'no failure',
    (error: unknown) => (isFailure(error) ? `${error.kind} ${error.code}` : String(error)),
  );

describe('state on SQLite', () => {
  it('creates a file that only its owner can access', async () => {
    await start();
    const { mode } = await stat(database.path);
    expect(mode & 0o777).toBe(0o600);
  });

  it('syncs each commit before acknowledging it', async () => {
    const state = await start();
    const told = await state.transaction(async (transaction) => [
      (await sql`pragma journal_mode`.execute(transaction)).rows,
      (await sql`pragma synchronous`.execute(transaction)).rows,
    ]);
    // Anything less than FULL syncs the log later.
    expect(told).toEqual([[{ journal_mode: 'wal' }], [{ synchronous: 2 }]]);
  });

  it('waits for a lock without blocking the event loop', async () => {
    const state = await start();
    const other = new DatabaseSync(database.path);
    other.exec('begin immediate');
    const db = state.db.$extendTables<Tables>();
    const writing = db.insertInto('fruit').values(rowOf('a')).execute();
    // If the wait blocked this thread, the other connection could never release its lock.
    await new Promise((resolve) => setImmediate(resolve));
    other.exec('commit');
    await writing;
    other.close();
  });

  it('rolls a transaction back that outlives its deadline', async () => {
    const clock = new VirtualClock();
    const state = await database.open([fruits], { clock, settings: { transactionTimeoutMs: 100 } });
    const db = state.db.$extendTables<Tables>();
    const stuck = state.transaction(async (transaction) => {
      await transaction.$extendTables<Tables>().insertInto('fruit').values(rowOf('a')).execute();
      // The deadlock that the deadline breaks: awaiting a statement outside the transaction.
      const outside = db.insertInto('fruit').values(rowOf('b')).execute();
      await clock.advance(100);
      await outside;
    });
    expect(await failureOf(stuck)).toBe('busy transaction-expired');
    expect(await db.selectFrom('fruit').select('id').execute()).toEqual([{ id: 'b' }]);
  });

  it('never makes a read wait for a transaction, whether built or raw', async () => {
    const state = await start();
    const db = state.db.$extendTables<Tables>();
    await state.transaction(async () => {
      expect(await db.selectFrom('fruit').select('id').execute()).toEqual([]);
      expect((await sql`select id from fruit`.execute(db)).rows).toEqual([]);
    });
  });

  it('alternates between standalone writes and transactions', async () => {
    const state = await start();
    const db = state.db.$extendTables<Tables>();
    const written: string[] = [];
    const whole = (id: string) =>
      state.transaction(async (transaction) => {
        await transaction.$extendTables<Tables>().insertInto('fruit').values(rowOf(id)).execute();
        written.push(id);
      });
    const alone = async (id: string) => {
      await db.insertInto('fruit').values(rowOf(id)).execute();
      written.push(id);
    };
    const transactions = ['t1', 't2', 't3', 't4'].map(whole);
    await Promise.all([...transactions, ...['s1', 's2'].map(alone)]);
    expect(written).toEqual(['t1', 's1', 't2', 's2', 't3', 't4']);
  });

  it('refuses a file that is not a database', async () => {
    await systemDisk.makeDirectory(dirname(database.path));
    const file = await systemDisk.open(database.path, 'create');
    await file.write([Buffer.alloc(8192, 'x')], 0);
    await file.close();
    expect(await failureOf(start())).toBe('corrupt state-corrupt');
  });

  it('reports a full disk, rolls back, and continues', async () => {
    const state = await start();
    const db = state.db.$extendTables<Tables>();
    await db.insertInto('fruit').values(rowOf('kept')).execute();
    const pages = await sql<{ page_count: number }>`pragma page_count`.execute(state.db);
    const limit = (pages.rows[0]?.page_count ?? 0) + 2;
    await sql`pragma max_page_count = ${sql.raw(String(limit))}`.execute(state.db);
    const big = { ...rowOf('big'), name: 'x'.repeat(100_000) };
    const tooMuch = state.transaction(async (transaction) => {
      const tables = transaction.$extendTables<Tables>();
      await tables.insertInto('fruit').values(rowOf('half')).execute();
      await tables.insertInto('fruit').values(big).execute();
    });
    expect(await failureOf(tooMuch)).toBe('busy disk-full');
    expect(await db.selectFrom('fruit').select('id').execute()).toEqual([{ id: 'kept' }]);
    await db.insertInto('fruit').values(rowOf('small')).execute();
    expect(await db.selectFrom('fruit').select('id').execute()).toHaveLength(2);
  });

  it('keeps every commit that it acknowledged when the process is killed', async () => {
    const { path } = database;
    const script = `
      import { openState, stateSettings } from ${JSON.stringify(new URL('../index.ts', import.meta.url).href)};
      import { defaultsOf, silentLogger, systemClock, systemDisk } from ${JSON.stringify(new URL('../../../common/index.ts', import.meta.url).href)};
      import { sql } from 'kysely';
      const state = await openState({ path: ${JSON.stringify(path)}, settings: defaultsOf(stateSettings), migrations: [], disk: systemDisk, clock: systemClock, log: silentLogger });
      await sql\`create table if not exists done (n integer primary key)\`.execute(state.db);
      for (let n = 1; ; n++) {
        await sql\`insert into done values (\${n})\`.execute(state.db);
        process.stdout.write(n + '\\n');
      }`;
    const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
      cwd: fileURLToPath(new URL('../../..', import.meta.url)),
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    let printed = '';
    await new Promise<void>((resolve) => {
      child.stdout.on('data', (bytes) => {
        printed += bytes;
        if (printed.split('\n').length > 50) child.kill('SIGKILL');
      });
      child.on('close', () => resolve());
    });
    const acknowledged = Number(printed.split('\n').slice(0, -1).at(-1));
    const state = await start([]);
    const { rows } = await sql<{ n: number }>`select n from done order by n`.execute(state.db);
    expect(acknowledged).toBeGreaterThanOrEqual(50);
    expect(rows.length).toBeGreaterThanOrEqual(acknowledged);
    expect(rows.map((row) => row.n)).toEqual(rows.map((_, at) => at + 1));
  });
});

it('does not count a read error as damage, for which a start would replace the file', () => {
  const kindOf = (sqliteCode: number) => sqliteFailure({ message: 'I/O error', sqliteCode }).kind;
  expect([8458, 778, 11].map(kindOf)).toEqual(['unreachable', 'unreachable', 'corrupt']);
});
