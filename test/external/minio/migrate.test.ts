/**
 * A real MinIO moves to Pileus, while it runs and from its folder. `PILEUS_TEST_OBJECTS` sets the
 * number of versions. It needs `micromamba`.
 */
// @covers replicator/foreign cli/minio
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import type { MigrationStatus } from '#replicator/foreign/migration/migration-report';
import { checksumOf } from '../../../replicator/foreign/minio-folder/xl-meta.ts';
import { pileus, runOk, scratchFolder } from '../../support/cloud.ts';
import {
  applications,
  describeAll,
  fillConfiguration,
  fillObjects,
} from '../../support/minio-content.ts';
import { MinioServer, rootKeys, rootVariables } from '../../support/minio-server.ts';
import { installPrograms } from '../../support/programs.ts';

const count = Number(process.env.PILEUS_TEST_OBJECTS ?? 5_000);
const timeoutMs = 300_000 + count * 60;
const scratch = scratchFolder('minio-migrate');
const started: MinioServer[] = [];
let program: string;
let minio: MinioServer;
let expected: Awaited<ReturnType<typeof describeAll>>;

async function create(name: string, command?: string): Promise<MinioServer> {
  const server = await MinioServer.create(join(scratch, name), command);
  started.push(server);
  return server;
}

beforeAll(async () => {
  program = join(await installPrograms({ conda: ['minio-server'] }), 'bin/minio');
  minio = await MinioServer.create(join(scratch, 'minio'), program);
  await minio.start();
  await fillObjects(minio, count);
  await fillConfiguration(minio);
  expected = await describeAll(minio);
}, timeoutMs);

afterEach(async () => {
  for (const server of started.splice(0)) await server.stop();
});

afterAll(async () => {
  await minio?.stop();
  fs.rmSync(scratch, { recursive: true, force: true });
});

const migrate = (server: MinioServer, args: string[], env = {}) =>
  pileus(['migrate', ...args, '--data', join(server.folder, '.pileus')], { env, timeoutMs });
const statusOf = async (server: MinioServer): Promise<MigrationStatus> =>
  JSON.parse((await migrate(server, ['status', '--json'])).stdout);

/** An application reads old objects and writes new ones, and the server is killed twice. */
async function migrateUnderLoad(server: MinioServer, variables: NodeJS.ProcessEnv): Promise<void> {
  const gallery = server.client({ access_key: 'gallery', secret_key: applications.gallery });
  const written: string[] = [];
  const photos = expected.versions.photos?.filter((line) => line.includes('/img-')) ?? [];
  const use = async () => {
    const [key, , , , sum] = photos[(written.length * 7_919) % photos.length]?.split(' ') ?? [];
    const { status, body } = await gallery.send({ method: 'GET', path: `/photos/${key}` });
    expect([status, hash('sha1', body)], key).toEqual([200, sum]);
    const path = `/photos/new/${written.length}`;
    expect((await gallery.send({ method: 'PUT', path, body: path })).status).toBe(200);
    written.push(path);
  };
  const useUntil = (holds: (status: MigrationStatus) => boolean) =>
    until(
      async () => {
        for (let n = 0; n < 20; n++) await use();
        return await statusOf(server);
      },
      holds,
      { timeoutMs },
    );
  const startedMs = performance.now();
  const usages: ReturnType<MinioServer['usage']>[] = [];
  for (const share of [0, 0.3]) {
    await server.start(variables);
    const { state } = await useUntil(({ imports }) =>
      imports.some(
        ({ container, phase, pass }) =>
          container === 'photos' &&
          phase !== 'counting' &&
          (phase !== 'copying' || pass.objects >= (share * count) / 2),
      ),
    );
    expect(state).toBe('importing');
    usages.push(server.usage());
    await server.stop('SIGKILL');
  }
  await server.start(variables);
  await useUntil(({ state }) => state === 'completed');
  console.log(`${Math.round((performance.now() - startedMs) / 1000)} s, ${written.length} writes`);
  console.log('Each run of the server:', [...usages, server.usage()]);
  console.log((await migrate(server, ['status'])).stdout);
  for (const path of written) expect(String((await server.must('GET', path)).body)).toBe(path);
  const { items } = await statusOf(server);
  expect(items.filter(({ notes }) => notes.length > 0)).toMatchObject([
    { name: 'backups', notes: [expect.stringContaining('lifecycle rule purged was left')] },
  ]);
}

test('a running MinIO moves by one variable', { timeout: timeoutMs }, async () => {
  const server = await create('by-variable');
  await migrateUnderLoad(server, { ...rootVariables, PILEUS_MIGRATE_FROM: minio.url });
  expect(await describeAll(server)).toEqual(expected);
  const source = join(server.folder, '.pileus/secrets/migration-source.json');
  await until(() => !fs.readFileSync(source, 'utf8').includes('secret'));
});

test('its folder moves without a change, so MinIO can go back', {
  timeout: timeoutMs,
}, async () => {
  await minio.stop();
  const script = "find . -name .pileus -prune -o -type f -printf '%p %s %T@\\n' | sort | sha1sum";
  const fingerprint = () => runOk('sh', ['-c', script], { cwd: minio.folder });
  const before = await fingerprint();
  const server = await create('minio');
  await migrateUnderLoad(server, rootVariables);
  expect(await describeAll(server)).toEqual(expected);
  await until(() => server.output.includes('Keep the folder'));
  await server.stop();
  expect(await fingerprint()).toBe(before);
  await minio.start();
  expect(String((await minio.must('GET', '/backups/before')).body)).toBe('a later version');
  await minio.stop();
  await server.start();
  await until(() => server.output.includes('MinIO has run on'));
  expect(server.output).not.toContain('Keep the folder');
});

test('the command follows MinIO until it is finished, and names what it leaves', async () => {
  const [old, server] = [await create('followed', program), await create('following')];
  await old.start();
  await server.start({ MINIO_ROOT_USER: 'another', MINIO_ROOT_PASSWORD: 'another secret' });
  const own = server.client({ access_key: 'another', secret_key: 'another secret' });
  for (const path of ['/taken', '/taken/own']) await own.send({ method: 'PUT', path, body: '' });
  await old.must('PUT', '/first');
  fs.mkdirSync(join(old.folder, 'My_Files'));
  const Statement = [
    { Effect: 'Allow', Action: ['s3:*'], Resource: ['arn:aws:s3:::*'] },
    {
      ...{ Effect: 'Deny', Action: ['s3:*'], Resource: ['arn:aws:s3:::*'] },
      Condition: { StringEquals: { 'aws:groups': 'x' } },
    },
  ];
  await old.admin('add-canned-policy?name=odd', { Version: '2012-10-17', Statement });
  const addUser = (name: string, secretKey: string) =>
    old.admin(`add-user?accessKey=${name}`, { secretKey, status: 'enabled' }, { encrypts: true });
  await addUser('wary', 'wary-secret');
  await addUser('fickle', 'first-secret');
  await old.admin(
    'set-user-or-group-policy?policyName=odd,readwrite&userOrGroup=wary&isGroup=false',
  );

  expect((await migrate(server, [old.url])).stderr).toContain("Give MinIO's root user");
  const key = {
    PILEUS_MIGRATE_ACCESS_KEY: rootKeys.access_key,
    PILEUS_MIGRATE_SECRET_KEY: rootKeys.secret_key,
  };
  expect((await migrate(server, [server.url])).stderr).toContain("not serve MinIO's admin API");
  await old.admin(
    'set-user-or-group-policy?policyName=consoleAdmin&userOrGroup=fickle&isGroup=false',
  );
  const ofUser = { PILEUS_MIGRATE_ACCESS_KEY: 'fickle', PILEUS_MIGRATE_SECRET_KEY: 'first-secret' };
  expect((await migrate(server, [old.url], ofUser)).stderr).toContain('is not the root user');
  await old.must('PUT', '/taken');
  expect((await migrate(server, [old.url], key)).stderr).toContain('the other: bucket taken.');
  await old.must('DELETE', '/taken');
  expect(await migrate(server, [old.url, '--follow'], key)).toMatchObject({ code: 0 });
  for (const path of ['/first/late', '/second', '/second/late', '/taken'])
    await old.must('PUT', path);
  await addUser('fickle', 'second-secret');
  const { code, stdout } = await migrate(server, ['finish', '--wait']);
  expect(code).toBe(0);
  expect(stdout).toMatch(/bucket taken, not taken: Pileus already has objects/);
  expect(stdout).toMatch(/bucket My_Files, not taken: It is a folder/);
  expect(stdout).toMatch(/policy odd, not taken: .*aws:groups/);
  expect(stdout).toMatch(/user wary: It is disabled/);
  expect(stdout).toMatch(/user fickle: It changed at the source/);
  expect(stdout).toMatch(/Keep http.*, because not every bucket was copied/);
  await old.stop();
  // MinIO's root key is a key of the administrator.
  for (const path of ['/first/late', '/second/late', '/taken/own']) await server.must('GET', path);
  const wary = server.client({ access_key: 'wary', secret_key: 'wary-secret' });
  expect((await wary.send({ method: 'GET', path: '/first/late' })).status).toBe(403);
}, 300_000);

test('random ETags, odd metadata and undeclared versions arrive by both ways', async () => {
  const old = await create('odd', program);
  await old.start();
  await old.must('PUT', '/odd');
  const enabled = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  await old.must('PUT', '/odd?versioning', enabled);
  const headers = { 'x-minio-meta-by': 'ann' };
  const first = (await old.must('PUT', '/odd/a', 'one', headers)).headers['x-amz-version-id'];
  await old.must('PUT', '/odd/a', 'two');
  await old.stop();
  // As after a copy of the buckets alone, which `--no-compat` had written.
  fs.rmSync(join(old.folder, '.minio.sys'), { recursive: true });
  const path = join(old.folder, 'odd/a/xl.meta');
  const file = fs.readFileSync(path);
  const [end, etag] = [13 + file.readUInt32BE(9), 'ab'.repeat(16)];
  file.write(etag, file.indexOf(hash('md5', 'one')));
  file.writeUInt32BE(checksumOf(file.subarray(13, end)), end + 1);
  fs.writeFileSync(path, file);
  await old.start();
  const check = async (server: MinioServer, variables: NodeJS.ProcessEnv) => {
    await server.start({ ...rootVariables, ...variables });
    expect(await migrate(server, ['status', '--wait'])).toMatchObject({ code: 0 });
    await old.stop();
    const { body, headers } = await server.must('GET', `/odd/a?versionId=${first}`);
    expect([String(body), headers.etag]).toEqual(['one', `"${etag}"`]);
    expect(headers['x-amz-meta-x-minio-meta-by']).toBe('ann');
    await server.stop();
  };
  await check(await create('odd-beside'), { PILEUS_MIGRATE_FROM: old.url });
  await check(await create('odd'), {});
}, 600_000);

const kms = { MINIO_KMS_SECRET_KEY: `key:${Buffer.alloc(32, 1).toString('base64')}` };

test.each([
  ['drives{1...4}', {}, 'is one of 4 drives'],
  ['kms', kms, 'encrypted with a key of the KMS'],
  ['compressed', { MINIO_COMPRESSION_ENABLE: 'on' }, 'docs/a.txt that is compressed'],
])(
  'the folder %s is refused by name, and moves through MinIO',
  { timeout: 300_000 },
  async (name, env, why) => {
    const old = await create(name, program);
    await old.start({ ...rootVariables, ...env });
    await old.must('PUT', '/docs');
    const text = 'text '.repeat(100_000);
    await old.must(
      'PUT',
      '/docs/a.txt',
      text,
      env === kms ? { 'x-amz-server-side-encryption': 'AES256' } : {},
    );
    await old.stop();
    const inPlace = await create(name);
    expect(await inPlace.tryStart()).toBe(6);
    expect(inPlace.output).toContain(why);
    expect(inPlace.output).toContain('PILEUS_MIGRATE_FROM');
    await old.start({ ...rootVariables, ...env });
    const server = await create(`new-${why.length}`);
    await server.start({ ...rootVariables, PILEUS_MIGRATE_FROM: old.url });
    expect(await migrate(server, ['status', '--wait'])).toMatchObject({ code: 0 });
    await old.stop();
    expect(String((await server.must('GET', '/docs/a.txt')).body)).toBe(text);
  },
);
