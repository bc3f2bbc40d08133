import * as fs from 'node:fs';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { rowOf } from '../../core/state/testing/fruits.ts';
import { removeSqlite, snapshotSqlite } from '../database/sqlite-file.ts';
import { loggedDatabases, logPartition } from '../testing/logged-databases.ts';
import { salvageLog, takeLogTerm } from './ring-log.ts';

let ring: ReturnType<typeof loggedDatabases>;
beforeEach(() => {
  ring = loggedDatabases();
});
afterEach(() => ring.close());

const first = () => ring.start('m1', 1, { isNew: true });

test('a new machine rebuilds every committed transaction and no rolled-back one', async () => {
  const old = await first();
  const long = `z${'😀'.repeat(40_000)}`;
  await Promise.all([old.add('apple'), old.add(long), old.add('gone')]);
  await old.db.transaction().execute(async (db) => {
    await expect(db.insertInto('fruit').values(rowOf('apple')).execute()).rejects.toThrow(
      withCode('unique-violation'),
    );
    await db.deleteFrom('fruit').where('id', '=', 'gone').returning('id').execute();
  });
  const undone = old.db.transaction().execute(async (db) => {
    await db.insertInto('fruit').values(rowOf('undone')).execute();
    throw new Error('refused');
  });
  await expect(undone).rejects.toThrow('refused');
  expect((await ring.stored()).some(({ body }) => body?.includes('apple'))).toBe(false);
  expect(await (await ring.start('m2', 2)).ids()).toEqual(['apple', long]);
});

test('a deposed controller cannot commit, and catches up when it leads again', async () => {
  const old = await first();
  const next = await ring.start('m2', await takeLogTerm(ring.rows, 1));
  await expect(old.add('late')).rejects.toMatchObject({ kind: 'unreachable' });
  expect(await old.ids()).toEqual([]);
  await next.add('new');
  await Promise.all([old.stop(), next.stop()]);
  await expect(ring.start('m1', 1)).rejects.toMatchObject({ code: 'controller-deposed' });
  expect(await (await ring.start('m1', 3)).ids()).toEqual(['new']);
});

test('a statement that changes nothing is not logged, and a snapshot replaces the entries', async () => {
  const old = await first();
  for (const id of ['a', 'b', 'c']) await old.add(id);
  const head = await ring.rows.findHead();
  await old.db.deleteFrom('fruit').where('id', '=', 'none').execute();
  expect(await ring.rows.findHead()).toEqual(head);
  await old.stop();
  await (await ring.start('m1', 1)).stop();
  expect(await ring.rows.ids('snapshot')).toHaveLength(1);
  expect((await ring.rows.ids('entry')).length).toBeLessThanOrEqual(2);
});

test('a damaged file is rebuilt, and a restored one replaces the log', async () => {
  const old = await first();
  await old.add('saved');
  await old.stop();
  const backup = `${old.path}.backup`;
  await snapshotSqlite({ from: old.path, to: backup });
  // A snapshot that is still reading at a stop leaves the write-ahead log behind.
  const replaceFile = (content: string | Buffer) => {
    removeSqlite(old.path);
    fs.writeFileSync(old.path, content);
  };
  replaceFile('garbage'.repeat(1_000));
  const rebuilt = await ring.start('m1', 1);
  await rebuilt.add('later');
  expect(await rebuilt.ids()).toEqual(['later', 'saved']);
  await rebuilt.stop();
  replaceFile(fs.readFileSync(backup));
  await ring.start('m1', 1, { isRestored: true });
  expect(await (await ring.start('m2', 2)).ids()).toEqual(['saved']);
});

test('a gap in the log is an error until the loss is accepted', async () => {
  const old = await first();
  for (const id of ['a', 'b', 'c']) await old.add(id);
  const entries = (await ring.stored()).filter(({ sort }) => sort.startsWith('entry/'));
  await ring.tables.delete({ ...logPartition, sort: entries.at(-2)?.sort ?? '' });
  await expect(ring.start('m2', 2)).rejects.toMatchObject({ code: 'database-log-damaged' });
  expect(await salvageLog(ring.rows)).toBe(1);
  expect(await (await ring.start('m2', 2)).ids()).toEqual(['a']);
});

test('a member with neither a database file nor a log refuses to start an empty database', async () => {
  await expect(takeLogTerm(ring.rows, 1)).rejects.toMatchObject({ code: 'no-database-log' });
  await expect(ring.start('m2', 2)).rejects.toMatchObject({ code: 'no-database-log' });
});
