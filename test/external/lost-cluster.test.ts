/**
 * The recipe for the loss of a site, as printed: three members with every kind of data, a real
 * MinIO as the target, and a key that may only read. It needs `micromamba`.
 */
// @covers replicator/backup cli/backup core/recovery
// @needs root failover images openssl

import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { until } from '#common/testing/until';
import { outgoingGateOf } from '#membership/folder/restored-copy';
import { launcher, runOk, scratchFolder, TestCloud } from '../support/cloud.ts';
import { LoopbackMember } from '../support/loopback-member.ts';
import { lostSiteScript, startOffsite } from '../support/offsite.ts';
import type { S3Keys } from '../support/s3-client.ts';
import { checkFixture, fillFixture, type Stored } from '../sweep/fixture/fixture.ts';
import { connectFixture } from '../sweep/fixture/real-cloud.ts';
import { s3, tagsOf } from '../sweep/fixture/requests.ts';

const scratch = scratchFolder('lost-cluster');
const timeoutMs = 1_800_000;
const expiresOld =
  '<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Prefix>old</Prefix></Filter><Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration></Rule></LifecycleConfiguration>';
let minio: Awaited<ReturnType<typeof startOffsite>>;
let cloud: TestCloud;
let a: LoopbackMember;
let b: LoopbackMember;
let c: LoopbackMember;
let fixture: Stored[];
let application: S3Keys;
let before: unknown;

beforeAll(async () => {
  minio = await startOffsite(join(scratch, 'minio'));
  const settings =
    '{ image: { guest: false }, cloud: { partPower: 4, memberTimeoutMs: 60000 }, s3: { lifecycleRestS: 1 } }';
  cloud = await TestCloud.start('lost-cluster', settings);
  fs.symlinkSync(launcher, join(dirname(cloud.data), 'pileus'));
  a = new LoopbackMember(cloud);
  [b, c] = [await a.sibling('b'), await a.sibling('c')];
}, timeoutMs);

afterAll(async () => {
  for (const member of [b, c]) if (member?.read('pileus.json')) await member.pileus('down');
  await cloud?.remove();
  await minio?.stop();
  fs.rmSync(scratch, { recursive: true });
}, timeoutMs);

function follow(section: string, { folder, portBase }: LoopbackMember): Promise<string> {
  const script = lostSiteScript(section, minio);
  const env = { PILEUS_DATA: folder.root, PILEUS_PORT_BASE: String(portBase) };
  return runOk('bash', ['-exc', script], { cwd: dirname(cloud.data), env, timeoutMs });
}

/** What the fixture's view leaves out: version IDs, and who may do what. */
async function idsAndRights() {
  const client = await connectFixture(cloud.info);
  const versionsOf = async (bucket: string) =>
    tagsOf((await s3(client, `GET /${bucket}?versions`)).body, 'VersionId');
  const [locked] = await versionsOf('locked-bucket');
  const responses = [
    await a.s3(application, { method: 'GET', path: '/plain-bucket/source' }),
    await a.s3(application, { method: 'GET', path: '/inline-bucket/source' }),
    await client.s3({ method: 'DELETE', path: `/locked-bucket/source?versionId=${locked}` }),
  ];
  expect(responses.map(({ status }) => status)).toEqual([200, 403, 403]);
  const acl = String((await s3(client, 'GET /rights/shared?acl')).body);
  return { acl, versions: await versionsOf('versioned-bucket') };
}

/** The manual lists uploads and the history of volumes as not restored. */
const restorable = (): Stored[] =>
  fixture.map(({ kind, subject: { atMs: _, ...subject }, units }) => ({
    kind,
    subject,
    units: new Map([...units].filter(([unit]) => !/^(upload|history) /.test(unit))),
  }));

test('any member protects the cluster, and a new controller goes on', {
  timeout: timeoutMs,
}, async () => {
  const client = await connectFixture(cloud.info);
  fixture = await fillFixture(client);
  await s3(client, 'PUT /rights');
  await s3(client, 'PUT /rights/shared', { body: 'x', headers: { 'x-amz-acl': 'public-read' } });
  await s3(client, 'PUT /rights/old', { body: 'x' });
  const made = await a.pileus('user', 'create', 'app', '--bucket', 'plain-bucket', '--json');
  application = JSON.parse(made).s3;
  before = await idsAndRights();
  const { token } = await a.call('member-invite');
  await Promise.all([b.join(token), c.join(token)]);
  expect(await follow('Protect', b)).toMatch(/read all of .* No damage was found/);
  await a.call('failover-switchover');
  await runOk(launcher, ['backup', 'run', '--wait', '--data', c.folder.root], { timeoutMs });
  const { backup } = await a.call('status');
  expect(backup?.protection?.newest?.id).toMatch(/^0+2-/);
  expect(backup?.notes).toEqual([expect.stringContaining('importing-bucket')]);
});

test('all of it comes back on one empty machine', { timeout: timeoutMs }, async () => {
  await Promise.all([a, b, c].map((member) => member.pileus('down')));
  for (const { folder } of [a, b, c]) fs.rmSync(folder.root, { recursive: true });
  await follow('Restore', a);
  expect(await idsAndRights()).toEqual(before);
  const client = await connectFixture(cloud.info);
  await s3(client, 'PUT /rights?lifecycle', { body: expiresOld });
  await a.pileus('backup', 'status', '--wait');
  // A bucket that is new, and later in the order, shows that the job has passed.
  await s3(client, 'PUT /witness');
  await s3(client, 'PUT /witness/old', { body: 'x' });
  await s3(client, 'PUT /witness?lifecycle', { body: expiresOld });
  const isGone = async (path: string) => (await client.s3({ method: 'GET', path })).status === 404;
  await until(() => isGone('/witness/old'));
  expect(await isGone('/rights/old')).toBe(false);
  expect(await follow('Finish', a)).toContain('has ended');
  await until(() => isGone('/rights/old'));
  await minio.stop();
  await checkFixture(await connectFixture(cloud.info), restorable());
  expect(await idsAndRights()).toEqual(before);
  await a.pileus('verify', '--deep');
});

test('new machines join the restored one, and take over', { timeout: timeoutMs }, async () => {
  const { token } = await a.call('member-invite');
  await Promise.all([b.join(token), c.join(token)]);
  await a.call('failover-switchover');
  const held = () => [a, b, c].filter(({ folder }) => outgoingGateOf(folder).isClosed()).length;
  await until(async () => expect(held()).toBe(3));
  await c.pileus('backup', 'take-over', '--force');
  await until(async () => expect(held()).toBe(0));
  const request = { method: 'GET', path: '/plain-bucket/source' };
  const { body } = await a.s3(application, request);
  for (const member of [b, c])
    expect(await member.s3(application, request)).toMatchObject({ status: 200, body });
  await checkFixture(await connectFixture(cloud.info), restorable());
});
