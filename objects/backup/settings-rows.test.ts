import * as fs from 'node:fs';
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  systemClock,
  unlimitedMemory,
} from '#common';
import { withCode } from '#common/testing/failures';
import { createObjectService } from '../create-service.ts';
import { objectSettings } from '../settings.ts';
import { createMemoryCluster } from '../testing/memory-cluster.ts';
import { exportSettings, hasSettings, importSettings } from './settings-rows.ts';

const user = { kind: 'iam-user', owner: 'p', name: 'ann' };
const queued = { kind: 'notification', owner: 'w', name: '1' };

function start() {
  const cluster = createMemoryCluster();
  const parts = {
    clock: systemClock,
    random: seededRandom(1),
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const settings = { ...defaultsOf(objectSettings), containerCacheMs: 0 };
  const service = createObjectService({ ...parts, ...cluster, settings });
  async function* keys() {
    for (const key of [...cluster.rows.keys()]) {
      const [table = '', partition = ''] = key.split(/\/(.*)/s);
      if (hasSettings({ table, partition })) yield { table, partition };
    }
  }
  const { context } = service.internals;
  return {
    service,
    save: (): Promise<string[]> => Readable.from(exportSettings(context, keys())).toArray(),
    load: (lines: string[]) => importSettings(context, Readable.from(lines)),
  };
}

async function filled() {
  const store = start();
  const { containers, objects, records, workIndex } = store.service;
  const bucket = { account: 'a', name: 'photos' };
  const { container } = await containers.create({ ...bucket, system: { versioning: 'enabled' } });
  await objects.put({ container, name: 'o', body: Buffer.from('data') });
  await workIndex.ensure('lifecycle', bucket);
  await records.put(user, 'her document');
  await records.put(queued, 'an event');
  return store;
}

async function expectSettings({ service }: ReturnType<typeof start>) {
  const container = await service.containers.resolve('photos', undefined);
  expect(container.system).toEqual({ versioning: 'enabled' });
  expect((await service.containers.list(container, { limit: 9 })).entries).toEqual([]);
  expect(await service.workIndex.count('lifecycle')).toBe(1);
  expect(await service.records.find(user)).toBe('her document');
  expect(await service.records.find(queued)).toBeUndefined();
}

test('empty devices get the buckets and IAM records, but no data', async () => {
  const empty = start();
  const lines = await (await filled()).save();
  await empty.load(lines);
  await expectSettings(empty);
});

test('the golden file opens', async () => {
  const empty = start();
  const text = fs.readFileSync(new URL('golden/stored-settings-1.txt', import.meta.url), 'utf8');
  await empty.load(text.trimEnd().split('\n'));
  await expectSettings(empty);
});

test('intact devices get nothing, even if they have forgotten a deletion', async () => {
  const store = await filled();
  const lines = await store.save();
  const forgotten = lines.map((line) => line.replace('"ann"', '"bob"'));
  expect(await store.load(forgotten)).toBe(0);
  expect(await store.service.records.find({ ...user, name: 'bob' })).toBeUndefined();
});

test('an interrupted import is completed, and keeps what was changed meanwhile', async () => {
  const empty = start();
  const lines = await (await filled()).save();
  await expect(empty.load([...lines, '{'])).rejects.toThrow(withCode('backup-damaged'));
  await empty.service.records.put(user, 'newer');
  await empty.load(lines);
  expect(await empty.service.records.find(user)).toBe('newer');
});

test('an import does not revive what was deleted meanwhile', async () => {
  const empty = start();
  const lines = await (await filled()).save();
  await expect(empty.load([...lines, '{'])).rejects.toThrow(withCode('backup-damaged'));
  await empty.service.records.delete(user);
  expect(await empty.load(lines)).toBe(0);
  expect(await empty.service.records.find(user)).toBeUndefined();
});

test('a backup without its header, or with a foreign line, is refused', async () => {
  const [header = '', ...rows] = await (await filled()).save();
  for (const lines of [[], rows, [header, '{"table":"account"}']])
    await expect(start().load(lines)).rejects.toThrow(withCode('backup-damaged'));
});
