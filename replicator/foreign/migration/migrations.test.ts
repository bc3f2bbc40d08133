// @slow
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import {
  defaultsOf,
  Failure,
  noObservers,
  seededRandom,
  silentLogger,
  unlimitedMemory,
  VirtualClock,
} from '#common';
import { withCode } from '#common/testing/failures';
import { createObjectService, legalHoldField, lockModeField, lockUntilField } from '#objects';
import { objectSettings } from '#objects/settings';
import { failWithoutQuorum } from '../../../objects/testing/hooked-service.ts';
import { createMemoryCluster } from '../../../objects/testing/memory-cluster.ts';
import { MemorySource } from '../../../objects/testing/memory-source.ts';
import { startImports } from '../import/lazy-imports.ts';
import { MigrationRecords } from './migration-records.ts';
import { renderOutcome, unprovenOf } from './migration-report.ts';
import { Migrations } from './migrations.ts';
import { type MinioConfiguration, parseIamExport } from './minio-configuration.ts';
import type { OwnRequest } from './own-api.ts';

const account = 'AUTH_a';
const source = { endpoint: 'http://old', accessKey: 'root', secretKey: 'secret' };
const allDone = /no differences|Nothing was left|may now be stopped/;

/** Its record is that of release 0.5.0. */
async function migrating(versioning: 'off' | 'enabled' = 'off') {
  const [clock, random, log] = [new VirtualClock(), seededRandom(1), silentLogger];
  const old = { small: new MemorySource(versioning), large: new MemorySource(versioning) };
  for (const key of ['a', 'b/c', 'b/d']) for (const one of Object.values(old)) one.put(key, key);
  const objects = createObjectService({
    ...{
      ...createMemoryCluster(random, clock),
      clock,
      random,
      log,
      observers: noObservers,
      memoryBudget: unlimitedMemory,
    },
    settings: { ...defaultsOf(objectSettings), containerCacheMs: 0 },
    importHost: async () => ({
      open: ({ bucket }) => (bucket === 'small' ? old.small : old.large),
      defaultEncryption: () => undefined,
      scheduleExpiry: async () => undefined,
    }),
  });
  const jobs = startImports(objects);
  onTestFinished(() => jobs.close().then(() => objects.close()));
  const scanner = { hasCounted: true, strayVersions: 0 };
  const counts = () =>
    Object.entries(old).map(([name, { keys }]) => {
      const versions =
        versioning === 'off' ? scanner.strayVersions : [...keys.values()].flat().length;
      return [name, { keys: keys.size, versions }] as const;
    });
  const minio: MinioConfiguration = {
    buckets: async () => Object.keys(old),
    documents: async () => ({}),
    iam: async () => parseIamExport({}),
    census: async () => ({
      buckets: new Map(scanner.hasCounted ? counts() : []),
      omitsUnversioned: true,
    }),
  };
  const [secret, imports] = [Buffer.alloc(32), await jobs.load()];
  const stored = new Map<string, string | undefined>();
  const denied = new Set<string>();
  const send = async ({ method, path, body }: OwnRequest) => {
    if (denied.has(`${method} ${path}`))
      return { status: 403, body: '', code: 'AccessDenied', message: 'Access Denied' };
    if (method !== 'GET') stored.set(path, body);
    const status = method === 'GET' && stored.get(path) === undefined ? 404 : 200;
    return { status, body: stored.get(path) ?? '', code: '', message: '' };
  };
  const migrations = new Migrations(
    {
      ...{ objects, imports, clock, random, log, secret },
      administrator: async () => ({ account, accessKey: source.accessKey, send }),
      hasTrustedProxies: false,
      isRootOff: false,
      roomBytes: async () => Infinity,
      readSource: () => source,
      writeSource: () => undefined,
    },
    () => minio,
  );
  await new MigrationRecords(objects.records, secret).update(() => ({
    ...{ version: 1, id: 'one', source: source.endpoint, account, state: 'configuring' },
    ...{ follows: false, bytesPerSecond: 0, startedUs: 1, error: '' },
  }));
  const run = async (polls = 15) => {
    for (let n = 0; n < polls; n++) await Promise.all([migrations.advance(), clock.advance(3_000)]);
    const status = await migrations.status();
    return { ...status, report: [...renderOutcome(status), ...unprovenOf(status)].join('\n') };
  };
  const infoOf = async (bucket: string, name: string) => {
    const container = await objects.containers.open(account, bucket);
    return (await objects.objects.get({ container, name }, {})).info;
  };
  const has = async (bucket: string, name: string) => (await infoOf(bucket, name)).size > 0;
  return {
    old,
    clock,
    minio,
    stored,
    denied,
    scanner,
    migrations,
    imports,
    objects,
    run,
    has,
    infoOf,
  };
}

test('a small bucket follows its source until the large one is copied', async () => {
  const { old, run, has } = await migrating();
  const copying = Promise.withResolvers<void>();
  old.large.before = (request) => request === 'read' && copying.promise;
  expect((await run()).imports.map(({ state }) => state)).toEqual(['active', 'active']);
  old.small.put('late', 'late');
  copying.resolve();
  const { report, imports } = await run();
  expect(report).toMatch(/7 versions.*no differences[\s\S]*be stopped/);
  expect(imports.map(({ state }) => state)).toEqual(['completed', 'completed']);
  expect(await has('small', 'late')).toBe(true);
});

test('a verified bucket is read only every few minutes until the last pass is due', async () => {
  const { old, run, has } = await migrating();
  const copying = Promise.withResolvers<void>();
  old.large.before = (request) => request === 'read' && copying.promise;
  onTestFinished(() => copying.resolve());
  await run();
  let requests = 0;
  old.small.before = () => requests++;
  old.small.put('late', 'late');
  await run(60);
  expect(requests).toBe(0);
  expect((await run(40)).imports[1]).toMatchObject({ container: 'small', lastPass: { keys: 4 } });
  copying.resolve();
  expect((await run(8)).state).toBe('completed');
  expect(await has('small', 'late')).toBe(true);
});

test('tags and locks that change after their bucket was verified arrive', async () => {
  const { old, run, infoOf } = await migrating('enabled');
  const held = old.small.put('contract', 'text');
  held.lock = { [lockModeField]: 'COMPLIANCE', [lockUntilField]: '4000000000' };
  const copying = Promise.withResolvers<void>();
  old.large.before = (request) => request === 'read' && copying.promise;
  expect((await run()).report).toContain('1 of 2 buckets are compared');
  held.tags = 'keep=yes';
  held.lock = { ...held.lock, [lockUntilField]: '5000000000', [legalHoldField]: 'ON' };
  copying.resolve();
  expect((await run()).state).toBe('completed');
  expect((await infoOf('small', 'contract')).system).toMatchObject({
    tags: held.tags,
    ...held.lock,
  });
});

describe.each(['off', 'enabled'] as const)('with versioning %s, an object', (versioning) => {
  test('that only a listing by folder shows is copied', async () => {
    const { old, run, has } = await migrating(versioning);
    old.large.hides = (name, { delimiter }) => name === 'b/c' && delimiter === '';
    expect((await run()).report).toContain('no differences');
    expect(await has('large', 'b/c')).toBe(true);
  });

  test('that no listing shows keeps the migration open until a read copies it', async () => {
    const { old, run, has } = await migrating(versioning);
    old.large.hides = (name) => name === 'b/c';
    const { report } = await run();
    expect(report).toContain('bucket large: The source counts 3 keys, and lists 2');
    expect(report).not.toMatch(allDone);
    expect(await has('large', 'b/c')).toBe(true);
    expect((await run()).report).toContain('no differences');
  });

  test('that is listed and not served keeps the migration open', async () => {
    const { old, run } = await migrating(versioning);
    const find = old.large.find.bind(old.large);
    old.large.find = async (name, id) => (name === 'b/c' ? undefined : await find(name, id));
    const { state, report } = await run();
    expect([state, allDone.test(report)]).toEqual(['importing', false]);
  });
});

test('a count that agrees is not taken as proof that nothing was left', async () => {
  const { report } = await (await migrating()).run();
  expect(report).toMatch(/counts agree[\s\S]*may omit recent keys on any number of drives/);
  expect(report).not.toContain('Nothing was left');
});

test('versions in a bucket that is copied without them keep the migration open', async () => {
  const { scanner, run } = await migrating();
  scanner.strayVersions = 2;
  const { state, report } = await run();
  expect([state, allDone.test(report)]).toEqual(['importing', false]);
  expect(report).toMatch(/bucket small: The source counts 2 versions.*Only current versions/);
});

test('counts that the operator accepts are reported as left', async () => {
  const { scanner, migrations, run } = await migrating();
  scanner.hasCounted = false;
  expect((await run()).state).toBe('importing');
  await migrations.change({ follows: false, acceptsCounts: true });
  const { state, report } = await run(5);
  expect([state, allDone.test(report)]).toEqual(['completed', false]);
  expect(report).toMatch(/Keep http:\/\/old[\s\S]*bucket small: The source has not counted/);
});

test('an overwrite just before finish arrives, although the counts do not show it', async () => {
  const { old, scanner, migrations, run, infoOf } = await migrating();
  scanner.hasCounted = false;
  await run();
  const { etag } = old.small.put('a', 'overwritten');
  scanner.hasCounted = true;
  await migrations.change({ follows: false });
  await migrations.advance();
  expect((await run()).report).toContain('no differences');
  expect((await infoOf('small', 'a')).etag).toBe(etag);
});

test('lifecycle rules are checked again if a new bucket delays the end', async () => {
  const { minio, stored, run, old } = await migrating();
  const rule = (id: string) => `<Rule><ID>${id}</ID><Status>Enabled</Status></Rule>`;
  minio.buckets = async () => ['small'];
  minio.documents = async () => ({ lifecycle: rule('a') + rule('b') });
  await run(1);
  const copying = Promise.withResolvers<void>();
  old.large.before = (request) => request === 'read' && copying.promise;
  minio.buckets = async () => ['small', 'large'];
  minio.documents = async () => ({ lifecycle: rule('b') });
  await run();
  minio.documents = async () => ({});
  copying.resolve();
  expect((await run()).state).toBe('completed');
  expect(stored.get('/small?lifecycle=')).not.toContain('Enabled');
});

test('a bucket that release 0.5.0 completed early is reported as left', async () => {
  const { old, imports, run } = await migrating();
  const held = Promise.withResolvers<void>();
  old.small.before = (request) => request === 'list' && held.promise;
  await run(1);
  await imports.change({ account, name: 'small' }, { state: 'completed' });
  await run(1);
  held.resolve();
  const { state, report } = await run();
  expect([state, allDone.test(report)]).toEqual(['completed', false]);
  expect(report).toContain('bucket small: Release 0.5 completed it early');
});

test('a bucket that was deleted after its import was cancelled is reported as left', async () => {
  const { old, imports, objects, run } = await migrating();
  old.large.hides = () => true;
  await run(1);
  await imports.change({ account, name: 'large' }, { state: 'cancelled' });
  await Promise.all([objects.containers.delete(account, 'large'), run()]);
  const { state, report, items } = await run();
  expect([state, allDone.test(report)]).toEqual(['completed', false]);
  expect(items.filter((item) => item.state === 'left')).toMatchObject([{ name: 'large' }]);
});

test('a bucket that is made private at the source does not stay public', async () => {
  const { minio, stored, run } = await migrating();
  const policy = JSON.stringify({ Statement: [{ Effect: 'Allow', Principal: '*' }] });
  minio.documents = async () => ({ policy });
  await run(1);
  minio.documents = async (name) => (name === 'small' ? {} : { policy });
  expect((await run()).state).toBe('completed');
  expect(stored.get('/small?policy=')).toBeUndefined();
  expect(stored.get('/large?policy=')).toContain('Allow');
});

test('a lifecycle rule that is changed or removed at the source is disabled', async () => {
  const { minio, stored, run } = await migrating();
  const rule = (id: string, days: number, status = 'Enabled') =>
    `<Rule><ID>${id}</ID><Status>${status}</Status><Expiration><Days>${days}</Days></Expiration></Rule>`;
  minio.documents = async () => ({ lifecycle: rule('a', 30) + rule('b', 1) });
  await run(1);
  minio.documents = async (name) =>
    name === 'small' ? {} : { lifecycle: rule('a', 365) + rule('b', 1) };
  const { state, items } = await run();
  expect(state).toBe('completed');
  expect(stored.get('/large?lifecycle=')).toContain(rule('a', 30, 'Disabled') + rule('b', 1));
  expect(stored.get('/small?lifecycle=')).not.toContain('Enabled');
  expect(items[0]?.notes.join()).toContain('were disabled');
});

const expiry = (filter: string, days: number) =>
  `<Rule><Status>Enabled</Status><Filter>${filter}</Filter><Expiration><Days>${days}</Days></Expiration></Rule>`;
const tag = (key: string, value: number) => `<Tag><Key>${key}</Key><Value>${value}</Value></Tag>`;

test.each<[string, (a: number, b: number) => string]>([
  ['two rules', (a, b) => expiry('<Prefix>data/</Prefix>', a) + expiry('<Prefix>tmp/</Prefix>', b)],
  ['two tags', (a, b) => expiry(`<And>${tag('x', a)}${tag('y', b)}</And>`, 1)],
])('rules are disabled if %s exchange their values at the source', async (_, rules) => {
  const { minio, stored, run } = await migrating();
  minio.documents = async () => ({ lifecycle: rules(1, 365) });
  await run(1);
  minio.documents = async (name) => ({
    lifecycle: name === 'small' ? rules(365, 1) : rules(1, 365),
  });
  expect((await run()).state).toBe('completed');
  expect(stored.get('/large?lifecycle=')).not.toContain('Disabled');
  expect(stored.get('/small?lifecycle=')).not.toContain('Enabled');
});

test('resources that statements exchange are reported, and a new order is not', async () => {
  const { minio, run } = await migrating();
  const statement = (Effect: string, Resource: string[]) => ({ Effect, Principal: '*', Resource });
  const documents = (allowed: string[], denied: string[]) => ({
    policy: JSON.stringify({ Statement: [statement('Allow', allowed), statement('Deny', denied)] }),
  });
  minio.documents = async () => documents(['a', 'b'], ['c']);
  await run(1);
  minio.documents = async (name) =>
    name === 'small' ? documents(['a'], ['b', 'c']) : documents(['b', 'a'], ['c']);
  const { items } = await run();
  expect(items.filter(({ notes }) => notes.length > 0)).toMatchObject([{ name: 'small' }]);
});

function conditions(a: number, b: number): string {
  const Condition = { StringLike: { 'aws:Referer': [a] }, StringNotLike: { 'aws:Referer': [b] } };
  return JSON.stringify({ Statement: [{ Effect: 'Allow', Principal: '*', Condition }] });
}

test.each<[string, (a: number, b: number) => string]>([
  ['policy', conditions],
  ['tagging', (a, b) => tag('x', a) + tag('y', b)],
])('values that are exchanged within the %s are reported', async (kind, text) => {
  const { minio, run } = await migrating();
  minio.documents = async () => ({ [kind]: text(1, 2) });
  await run(1);
  minio.documents = async (name) => ({ [kind]: name === 'small' ? text(2, 1) : text(1, 2) });
  const { items } = await run();
  expect(items.filter(({ notes }) => notes.length > 0)).toMatchObject([{ name: 'small' }]);
});

test('a bucket with the digest of release 0.5 is not reported as changed', async () => {
  const { minio, objects, migrations, run } = await migrating();
  minio.documents = async () => ({ lifecycle: '<Rule></Rule>' });
  const { items } = await run(1);
  const records = new MigrationRecords(objects.records, Buffer.alloc(32));
  const digest = records.digestOf([['lifecycle', ['', '', '', '/Rule', 'Rule']]]);
  const migration = { ...(await migrations.status()), version: 1 } as const;
  for (const item of items) await records.putItem(migration, { ...item, digest });
  expect(await run()).toMatchObject({ state: 'completed', items: [{ notes: [] }, { notes: [] }] });
});

const enabledRule = { lifecycle: '<Rule><ID>a</ID><Status>Enabled</Status></Rule>' };

test.each(['GET', 'PUT'])('a refused %s of outdated rules delays the end', async (method) => {
  const { minio, stored, denied, migrations, run } = await migrating();
  minio.documents = async () => enabledRule;
  await run(1);
  minio.documents = async () => ({});
  denied.add(`${method} /small?lifecycle=`);
  await expect(run()).rejects.toThrow(withCode('migration-stalled'));
  const error = expect.stringMatching(/small.*Access Denied/);
  expect(await migrations.status()).toMatchObject({ state: 'importing', error });
  denied.clear();
  expect((await run()).state).toBe('completed');
  expect(stored.get('/small?lifecycle=')).toContain('Disabled');
});

test('lifecycle rules are disabled if those of the source have become unreadable', async () => {
  const { minio, stored, run } = await migrating();
  minio.documents = async () => enabledRule;
  await run(1);
  minio.documents = async () => {
    throw new Failure('corrupt', 'import-refused', 'Damaged', { facts: { isDamaged: true } });
  };
  expect((await run()).state).toBe('completed');
  expect(stored.get('/small?lifecycle=')).toContain('Disabled');
});

test('an import whose start was interrupted is not taken for a cancelled one', async () => {
  const { clock, minio, objects, migrations, run, has } = await migrating();
  minio.buckets = async () => ['small'];
  const { tables } = objects.internals.context;
  const update = tables.update.bind(tables);
  const outage = vi
    .spyOn(tables, 'update')
    .mockImplementation(async (ref, ...rest) =>
      ref.partition === 'progress' ? failWithoutQuorum() : await update(ref, ...rest),
    );
  await expect(migrations.advance()).rejects.toThrow(withCode('no-quorum'));
  outage.mockRestore();
  // A start advances twice, and may do so before the job of the import has begun.
  await Promise.all([migrations.advance().then(() => migrations.advance()), clock.advance(100)]);
  expect((await run()).report).toMatch(/3 versions.*no differences/);
  expect(await has('small', 'b/d')).toBe(true);
});
