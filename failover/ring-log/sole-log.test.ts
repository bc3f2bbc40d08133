import * as fs from 'node:fs';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Failure } from '#common';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { loggedDatabases } from '../testing/logged-databases.ts';

let world: ReturnType<typeof loggedDatabases>;
const away = new Failure('unreachable', 'no-quorum', 'The devices are away');

beforeEach(() => {
  world = loggedDatabases();
});
afterEach(() => world.close());

test('a commit that cannot be logged succeeds, and reaches the log afterwards', async () => {
  const first = await world.startSole('first');
  await first.add('apple');
  vi.spyOn(world.tables, 'put').mockRejectedValueOnce(away);
  await first.add('pear');
  await first.add('plum');
  expect(first.log.problems()).toEqual([expect.stringContaining('The devices are away')]);
  await until(() => expect(first.log.isCurrent).toBe(true));
  await first.add('quince');
  await first.stop();
  expect(await (await world.startSole('second')).ids()).toEqual([
    'apple',
    'pear',
    'plum',
    'quince',
  ]);
});

test('a file replaces a newer log, and an empty database never does', async () => {
  const first = await world.startSole('first');
  await first.add('apple');
  await first.stop();
  const second = await world.startSole('second');
  await second.add('pear');
  await second.stop();
  const again = await world.startSole('first');
  expect(await again.ids()).toEqual(['apple']);
  await again.stop();
  fs.rmSync(again.path);
  vi.spyOn(world.tables, 'get').mockRejectedValueOnce(away);
  await expect(world.startSole('first')).rejects.toThrow(withCode('no-quorum'));
  expect(await (await world.startSole('first')).ids()).toEqual(['apple']);
});

function zeroPage(path: string, offset: number) {
  const file = fs.openSync(path, 'r+');
  fs.writeSync(file, Buffer.alloc(4096), 0, 4096, offset);
  fs.closeSync(file);
}

test('a start rebuilds a file in which any one page is zeroed, or which is empty', async () => {
  let database = await world.startSole('first');
  const ids = ['apple', 'p'.repeat(6000)];
  for (const id of ids) await database.add(id);
  await database.stop();
  const { path } = database;
  for (let offset = 0; offset <= fs.statSync(path).size; offset += 4096) {
    if (offset < fs.statSync(path).size) zeroPage(path, offset);
    else fs.truncateSync(path);
    database = await world.startSole('first');
    expect(await database.ids()).toEqual(ids);
    await database.stop();
  }
});

test('after a kill, a start restores the commits behind a damaged write-ahead log', async () => {
  const first = await world.startSole('first');
  await first.add('apple');
  const killed = first.path.replace(/first$/, 'killed');
  for (const suffix of ['', '-wal']) fs.copyFileSync(first.path + suffix, killed + suffix);
  await first.stop();
  zeroPage(`${killed}-wal`, fs.statSync(`${killed}-wal`).size - 4096);
  expect(await (await world.startSole('killed')).ids()).toEqual(['apple']);
});

test('after a kill, a start keeps the commits that the log lacks', async () => {
  const first = await world.startSole('first');
  const put = vi.spyOn(world.tables, 'put').mockRejectedValue(away);
  await first.add('apple');
  await first.add('pear');
  const killed = first.path.replace(/first$/, 'killed');
  for (const suffix of ['', '-wal']) fs.copyFileSync(first.path + suffix, killed + suffix);
  await first.stop();
  put.mockRestore();
  expect(await (await world.startSole('killed')).ids()).toEqual(['apple', 'pear']);
});

test('a copy from the crash of an earlier run replaces the log, as any older file does', async () => {
  const first = await world.startSole('first');
  await first.add('apple');
  const copy = first.path.replace(/first$/, 'copy');
  for (const suffix of ['', '-wal']) fs.copyFileSync(first.path + suffix, copy + suffix);
  await first.stop();
  const later = await world.startSole('first');
  await later.add('pear');
  await later.stop();
  expect(await (await world.startSole('copy')).ids()).toEqual(['apple']);
});
