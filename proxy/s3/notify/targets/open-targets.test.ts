/** Stored targets, as several members see them. */
import * as fs from 'node:fs';
import { expect, test } from 'vitest';
import {
  defaultsOf,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { withCode } from '#common/testing/failures';
import { createObjectService, objectSettings } from '#objects';
import { createMemoryCluster } from '../../../../objects/testing/memory-cluster.ts';
import { parseTarget } from './definition.ts';
import { openTargets, type TargetParts } from './open-targets.ts';
import { targetsFor } from './target.ts';

const partition = { kind: 'notification-target', owner: '' };

/** Its members share the rows, and get no announcements from each other. */
function createCloud() {
  const parts = {
    clock: new VirtualClock(),
    random: seededRandom(1),
    log: silentLogger,
    observers: noObservers,
    memoryBudget: unlimitedMemory,
  };
  const { tables, blobs } = createMemoryCluster(seededRandom(1), parts.clock);
  const start = async (setting: readonly string[] = [], more: Partial<TargetParts> = {}) => {
    const objects = createObjectService({
      ...{ ...parts, tables, blobs },
      settings: defaultsOf(objectSettings),
    });
    const { targets, targetAdmin: admin } = openTargets({
      ...{ ...parts, objects, secret: Buffer.alloc(32, 5), ...more },
      settings: { notificationTargets: setting.map(parseTarget) },
    });
    if (admin === undefined) throw new Error('it has a secret');
    await targets.maintain();
    const listed = async () => (await admin.list()).map(({ name, url }) => `${name}=${url}`);
    return { targets, admin, listed, records: objects.records };
  };
  return { start, clock: parts.clock };
}

test('a start stores the targets of the setting, and follows its changes', async () => {
  const { start } = createCloud();
  const other = await start();
  await start(['a=http://one/', 'b=http://one/']);
  expect(await other.listed()).toEqual(['a=http://one/', 'b=http://one/']);
  await start(['a=http://two/']);
  expect(await other.listed()).toEqual(['a=http://two/']);
});

test("a command's change outlasts every start, until the setting's entry changes", async () => {
  const { start } = createCloud();
  const setting = ['kept=http://one/', 'moved=http://one/', 'removed=http://one/'];
  const { admin, listed } = await start(setting);
  await admin.set('kept', {});
  await admin.set('moved', { url: 'http://two/' });
  await admin.remove('removed');
  expect(await (await start(setting)).listed()).toEqual(['kept=http://one/', 'moved=http://two/']);
  await start(['moved=http://three/', 'removed=http://three/']);
  const other = await start(['moved=http://three/', 'removed=http://three/']);
  expect(await other.listed()).toEqual([
    'kept=http://one/',
    'moved=http://three/',
    'removed=http://three/',
  ]);
  expect(await listed()).toContain('kept=http://one/');
});

test("a member with other settings does not take away another's target", async () => {
  const { start } = createCloud();
  const first = await start(['a=http://one/']);
  await start([]);
  expect(await first.listed()).toEqual(['a=http://one/']);
});

test("a command's change outlasts the entry's deletion on one member after another", async () => {
  const { start } = createCloud();
  const setting = ['a=http://one/'];
  await (await start(setting)).admin.set('a', { url: 'http://two/' });
  for (const own of [[], setting, []])
    expect(await (await start(own)).listed()).toEqual(['a=http://two/']);
});

test('a member that missed the announcement finds a new target at once, and a removal soon', async () => {
  const { start, clock } = createCloud();
  const [first, second] = [await start(), await start()];
  const known = async (member: typeof first) => [...(await member.targets.recent()).keys()];
  expect([await known(first), await known(second)]).toEqual([[], []]);
  await first.admin.set('a', { url: 'http://one/' });
  expect([await known(first), await known(second)]).toEqual([['a'], []]);
  expect((await targetsFor(second.targets, ['arn:aws:sqs:::a'])).has('a')).toBe(true);
  await first.admin.remove('a');
  await clock.advance(10_001);
  expect(await known(second)).toEqual([]);
});

test('a row is sealed, and opens only under its own name', async () => {
  const { admin, records, listed } = await createCloud().start();
  await admin.set('a', { url: 'nats://app:secret@host/uploads' });
  const text = (await records.find({ ...partition, name: 'a' })) ?? '';
  expect(text + Buffer.from(text, 'base64')).not.toMatch(/secret|host/);
  expect(JSON.stringify(await admin.list())).not.toContain(':secret');
  await records.put({ ...partition, name: 'b' }, text);
  await expect(listed()).rejects.toThrow(withCode('row-malformed'));
});

test('it reads the rows of version 1', async () => {
  const { admin, records } = await createCloud().start();
  const path = new URL('./golden/notification-targets-1.json', import.meta.url);
  const rows: Record<string, string> = JSON.parse(fs.readFileSync(path, 'utf8'));
  for (const [name, text] of Object.entries(rows)) await records.put({ ...partition, name }, text);
  expect(Object.fromEntries(await admin.definitions())).toEqual({
    hook: {
      ...{ setting: 'ab12', followsSetting: true },
      definition: {
        ...{ url: 'https://example.org/hook', token: 'secret', format: 'minio' },
        ...{ projects: ['shop'], timeoutMs: 5_000, auditSinceUs: 7 },
      },
    },
  });
});

test('changes are refused during an upgrade, and calls by a restored copy', async () => {
  const { start } = createCloud();
  const setting = ['a=http://127.0.0.1:9/'];
  const { admin } = await start(setting, { allReadStoredTargets: () => false });
  await expect(admin.set('b', { url: 'http://one/' })).rejects.toThrow(
    withCode('upgrade-unfinished'),
  );
  await expect(admin.remove('a')).rejects.toThrow(withCode('upgrade-unfinished'));
  const copy = await start(setting, { outgoing: { isClosed: () => true } });
  await expect(copy.admin.test('a')).rejects.toThrow(withCode('restored-copy'));
});

test('a certificate that no client could use is refused', async () => {
  const { admin } = await createCloud().start();
  for (const files of [{ ca: 'text' }, { cert: 'text', privateKey: 'text' }])
    await expect(admin.set('a', { url: 'https://one/', ...files })).rejects.toThrow(
      withCode('bad-target', 'PEM'),
    );
});
