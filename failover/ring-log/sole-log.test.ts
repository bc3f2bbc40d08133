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
