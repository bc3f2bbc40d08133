/** Copies of a database between SQLite and PostgreSQL. */
// @needs postgresql
import { sql } from 'kysely';
import { afterEach, expect, test } from 'vitest';
import type { State } from '../state.ts';
import { type EngineName, TestDatabase } from '../testing/engines.ts';
import { fruits, rowOf, type Tables } from '../testing/fruits.ts';
import { copyDatabase, copyTables } from './copy-database.ts';
import { sqliteTables } from './sqlite-tables.ts';

const databases: TestDatabase[] = [];
afterEach(() => Promise.all(databases.splice(0).map((database) => database.remove())));

async function open(engine: EngineName, rows: Tables['fruit'][] = []) {
  const database = new TestDatabase(engine, { hasThread: true });
  databases.push(database);
  const state = await database.open([fruits]);
  if (rows.length > 0)
    await state.db.$extendTables<Tables>().insertInto('fruit').values(rows).execute();
  const { path, settings } = database;
  return { state, path, at: engine === 'sqlite' ? { path } : { url: settings.url } };
}

const rowsOf = async ({ db }: State) =>
  (
    await db.$extendTables<Tables>().selectFrom('fruit').selectAll().orderBy('amount').execute()
  ).map((row) => ({ ...row }));

test('rows survive a copy to PostgreSQL and back, whatever their text and references', async () => {
  const texts = ['', 'NULL', '{a,"b"}\\', "'; drop table fruit; --", '😀\r\n\t', '007'];
  const rows = Array.from({ length: 1_200 }, (_, at) => ({
    id: `f${at}`,
    name: texts[at] ?? `n${at}`,
    amount: at * 2 ** 21,
    basket: at === 7 ? null : 'f1199',
  }));
  const [first, middle, last] = [
    await open('sqlite', rows),
    await open('postgres', [rowOf('stale')]),
    await open('sqlite'),
  ];
  expect(await copyDatabase({ source: first.at, target: middle.at })).toEqual({
    rows: 1_201,
    adjusted: {},
  });
  await copyDatabase({ source: middle.at, target: last.at });
  expect(await rowsOf(middle.state)).toEqual(rows);
  expect(await rowsOf(last.state)).toEqual(rows);
});

test('values that only SQLite stores are adjusted and reported, and sequences continue', async () => {
  const [source, target] = [
    await open('sqlite', [{ ...rowOf('a', 1.6), name: 'x\0y' }]),
    await open('postgres'),
  ];
  await sql`create table tick as select 41 as seq`.execute(source.state.db);
  await sql`create table tick (seq bigserial)`.execute(target.state.db);
  const { adjusted } = await copyDatabase({ source: source.at, target: target.at });
  expect(adjusted).toEqual({ 'fruit.amount': 1, 'fruit.name': 1 });
  expect(await rowsOf(target.state)).toMatchObject([{ name: 'x\uFFFDy', amount: 2 }]);
  expect(
    (await sql`insert into tick default values returning seq`.execute(target.state.db)).rows,
  ).toEqual([{ seq: 42 }]);
});

test('a copy that differs in one value is not committed', async () => {
  const [source, target] = [await open('sqlite', [rowOf('a', 5)]), await open('sqlite')];
  const [from, to] = [sqliteTables(source.path, 'source'), sqliteTables(target.path, 'target')];
  const insert: typeof to.insert = (table, rows) =>
    to.insert(
      table,
      rows.map((row) => row.map((value) => (value === 5 ? 6 : value))),
    );
  await expect(copyTables(from, { ...to, insert })).rejects.toThrow(
    /table fruit: sent 1 rows with checksum/,
  );
  await Promise.all([from.close(), to.close()]);
  expect(await rowsOf(target.state)).toEqual([]);
});
