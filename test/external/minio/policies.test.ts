/**
 * Random policies of `mc admin policy create` decide as on a real MinIO, or more strictly in a way
 * that the manual lists. It needs `micromamba`.
 */
// @covers proxy/access proxy/s3/minio
import { type ChildProcess, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { seededRandom } from '#common';
import { seedsOf } from '#common/testing/cases';
import { until } from '#common/testing/until';
import { matchesGlob } from '../../../proxy/s3/access/glob.ts';
import { encryptBody } from '../../../proxy/s3/minio/admin/encrypted-body.ts';
import { policyOf } from '../../../proxy/s3/testing/iam-client.ts';
import {
  blueKey,
  type S3TestServer,
  startS3TestServer,
} from '../../../proxy/s3/testing/s3-test-server.ts';
import { type Call, send } from '../../../proxy/s3/testing/signed-client.ts';
import { freePortBase, root, scratchFolder } from '../../support/cloud.ts';
import { installPrograms } from '../../support/programs.ts';
import {
  buckets,
  type Probe,
  pick,
  probesOf,
  type RandomStatement,
  randomPolicy,
  storedKeys,
  storedTags,
  user,
} from './random-policies.ts';

interface Server {
  readonly world: S3TestServer;
  /** By `BUCKET/KEY`. */
  readonly versionIds: Map<string, string>;
}

const policyCount = 200;
const userKey = { accessKey: user, secret: 'secret of ann', project: 'blue' };
const scratch = scratchFolder('minio-policies');
let minioProcess: ChildProcess | undefined;
let pileus: Server;
let minio: Server;

beforeAll(async () => {
  const program = join(await installPrograms({ conda: ['minio-server'] }), 'bin/minio');
  const port = await freePortBase();
  minioProcess = spawn(program, ['server', '--quiet', '--address', `127.0.0.1:${port}`, 'data'], {
    cwd: scratch,
    stdio: 'ignore',
    env: {
      ...{ HOME: scratch, MINIO_UPDATE: 'off', MINIO_BROWSER: 'off', MINIO_CI_CD: 'on' },
      ...{ MINIO_ROOT_USER: blueKey.accessKey, MINIO_ROOT_PASSWORD: blueKey.secret },
    },
  });
  const world = await startS3TestServer({ proxy: { authCacheMs: 0 } });
  pileus = { world, versionIds: new Map() };
  minio = { world: { ...world, port }, versionIds: new Map() };
  const isUp = () =>
    ask(minio, { path: '/' }).then(
      ({ status }) => status === 200,
      () => false,
    );
  await until(isUp);
  for (const server of [pileus, minio]) await fill(server);
}, 900_000);

afterAll(async () => {
  await pileus?.world.close();
  if (minioProcess?.kill('SIGKILL')) await once(minioProcess, 'exit');
  fs.rmSync(scratch, { recursive: true, force: true });
});

function ask({ world }: Server, { body = '', ...call }: Call) {
  const md5 = body.length > 0 && { 'content-md5': createHash('md5').update(body).digest('base64') };
  const length = call.method === 'PUT' && { 'content-length': String(Buffer.byteLength(body)) };
  const headers = { ...call.headers, ...md5, ...length };
  return send(world, { ...call, headers, ...(body.length > 0 && { body }) });
}

const admin = (server: Server, target: string, body: string | Buffer = '') =>
  ask(server, { method: 'PUT', path: `/minio/admin/v3/${target}`, body });

const sealed = (json: object) =>
  encryptBody(Buffer.from(JSON.stringify(json)), blueKey.secret, seededRandom(1), 'pbkdf2Aes');

const store = (server: Server, statements: readonly RandomStatement[]) =>
  admin(server, 'add-canned-policy?name=random', policyOf(...statements));

async function fill(server: Server): Promise<void> {
  const put = async (path: string, more: Partial<Call> = {}) => {
    const answer = await ask(server, { method: 'PUT', path, ...more });
    expect(answer.status, answer.text).toBe(200);
    return String(answer.headers['x-amz-version-id'] ?? 'null');
  };
  for (const bucket of buckets) {
    await put(`/${bucket}`);
    const body = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
    await put(`/${bucket}?versioning`, { body });
    await put(`/${bucket}/plain`);
    for (const key of storedKeys) {
      const headers = { 'x-amz-tagging': storedTags };
      server.versionIds.set(
        `${bucket}/${key}`,
        await put(`/${bucket}/${encodeURI(key)}`, { headers }),
      );
    }
  }
  const body = await sealed({ secretKey: userKey.secret, status: 'enabled' });
  await put(`/minio/admin/v3/add-user?accessKey=${user}`, { body });
  await store(server, [{ Effect: 'Allow', Action: ['s3:*'], Resource: ['arn:aws:s3:::*'] }]);
  await put(
    `/minio/admin/v3/set-user-or-group-policy?isGroup=false&policyName=random&userOrGroup=${user}`,
  );
}

/** The probes of one object, each with whether the server refused it. */
async function decisions(server: Server, bucket: string, key: string) {
  const decided: { probe: Probe; isRefused: boolean | undefined }[] = [];
  for (const probe of probesOf(bucket, key, server.versionIds.get(`${bucket}/${key}`) ?? '')) {
    const { status, text } = await ask(server, { ...probe, key: userKey });
    expect(status, `${probe.method} ${probe.path}: ${text}`).toBeLessThan(500);
    // Pileus also tells an uploader who may not create a bucket that it exists.
    const isUndecided = server === pileus && text.includes('BucketAlreadyOwnedByYou');
    decided.push({ probe, isRefused: isUndecided ? undefined : status === 403 });
  }
  return decided;
}

const names = (patterns: readonly string[] = [], action: string): boolean =>
  patterns.some((pattern) => matchesGlob(pattern, `s3:${action}`));
const covers = ({ Action, NotAction }: RandomStatement, action: string): boolean =>
  Action === undefined ? !names(NotAction, action) : names(Action, action);

/** The actions that MinIO does not ask for, or not for these requests. */
const uncheckedByMinio = /Version(?!ing)|Acl$/;

/** By the start of a row in the manual: a function that recognizes such a statement. */
const stricterCases: Readonly<Record<string, (one: RandomStatement, probe: Probe) => boolean>> = {
  'A `Deny` of an action that Amazon requires': ({ Effect, Action }, { needs }) =>
    Effect === 'Deny' &&
    needs.some((need, at) => (at > 0 || uncheckedByMinio.test(need)) && names(Action, need)),
  'A `Deny` of only one of `s3:ListBucket` and `s3:ListBucketVersions`': (one, { needs }) =>
    one.Effect === 'Deny' &&
    needs.includes('ListBucketVersions') &&
    covers(one, 'ListBucket') !== covers(one, 'ListBucketVersions'),
  'A `Deny` of `s3:ListAllMyBuckets`': (one, { path }) =>
    one.Effect === 'Deny' && path === '/' && covers(one, 'ListAllMyBuckets'),
  'A `Deny` on buckets by a pattern': ({ Effect, Resource = [] }, { needs }) =>
    Effect === 'Deny' &&
    needs.some((need) => /Bucket|Configuration|Acl/.test(need)) &&
    Resource.some((resource) => /^[^/]*[*?][^/]*[^/*]$/.test(resource)),
};

test('the manual lists every stricter answer', () => {
  const manual = fs.readFileSync(join(root, 'docs/operator/migrate.md'), 'utf8');
  for (const row of Object.keys(stricterCases)) expect(manual).toContain(`| ${row}`);
});

/** For each state of a user and its two groups: what its key and its service account may do. */
async function decisionsByState(server: Server): Promise<string[]> {
  const must = async (target: string, body?: string | Buffer) => {
    const { status, text } = await admin(server, target, body);
    expect(status, text).toBe(200);
  };
  const attach = (holder: string, policy: string) =>
    must(
      `set-user-or-group-policy?isGroup=${holder !== 'bob'}&policyName=${policy}&userOrGroup=${holder}`,
    );
  const { secret } = userKey;
  await must('add-user?accessKey=bob', await sealed({ secretKey: secret, status: 'enabled' }));
  const account = { targetUser: 'bob', accessKey: 'bob-app', secretKey: secret };
  await must('add-service-account', await sealed(account));
  const closed = { Effect: 'Deny', Action: ['s3:*'], Resource: [`arn:aws:s3:::${buckets[0]}/*`] };
  await must('add-canned-policy?name=closed', policyOf(closed));
  await attach('bob', 'readonly');
  for (const [group, policy] of Object.entries({ writers: 'writeonly', guests: 'closed' })) {
    await must('update-group-members', JSON.stringify({ group, members: ['bob'] }));
    await attach(group, policy);
  }
  const holders = [
    'user-status?accessKey=bob',
    'group-status?group=writers',
    'group-status?group=guests',
  ];
  const lines: string[] = [];
  // The last state enables all again.
  for (let state = 0; state <= 2 ** holders.length; state++) {
    for (const [at, holder] of holders.entries())
      await must(`set-${holder}&status=${(state >> at) & 1 ? 'disabled' : 'enabled'}`);
    for (const accessKey of ['bob', 'bob-app'])
      for (const bucket of buckets)
        for (const method of ['GET', 'PUT']) {
          const key = { ...userKey, accessKey };
          const { status } = await ask(server, { method, path: `/${bucket}/plain`, key });
          lines.push(`${state} ${accessKey} ${method} ${bucket} ${status}`);
        }
  }
  return lines;
}

test('disabled users and groups decide as on MinIO', { timeout: 300_000 }, async () => {
  const theirs = await decisionsByState(minio);
  expect(await decisionsByState(pileus)).toEqual(theirs);
  expect(new Set(theirs.map((line) => line.slice(-3)))).toEqual(new Set(['200', '403']));
});

test.for(seedsOf({ usual: 1, all: 5 }))(
  'random policies decide as on MinIO, or more strictly (seed %i)',
  { timeout: 3_600_000 },
  async (seed) => {
    const random = seededRandom(seed);
    const counts = { policies: 0, refusedPolicies: 0, bothAllow: 0, bothRefuse: 0, stricter: 0 };
    const unexplained: string[] = [];
    while (counts.policies < policyCount) {
      const statements = randomPolicy(random);
      if ((await store(minio, statements)).status !== 200) continue;
      const stored = await store(pileus, statements);
      if (stored.status !== 200) {
        expect(stored.text).toContain('would have no effect');
        counts.refusedPolicies += 1;
        continue;
      }
      counts.policies += 1;
      const [bucket, key] = [pick(random, buckets), pick(random, storedKeys)];
      const [ours, theirs] = await Promise.all([
        decisions(pileus, bucket, key),
        decisions(minio, bucket, key),
      ]);
      for (const [at, { probe, isRefused }] of ours.entries()) {
        if (isRefused === undefined) continue;
        const isListed = () =>
          Object.values(stricterCases).some((fits) => statements.some((one) => fits(one, probe)));
        if (isRefused === theirs[at]?.isRefused)
          counts[isRefused ? 'bothRefuse' : 'bothAllow'] += 1;
        else if (isRefused && isListed()) counts.stricter += 1;
        else
          unexplained.push(
            `${isRefused ? 'refused' : 'allowed'} only here: ${probe.method} ${probe.path} ${JSON.stringify(probe.headers ?? {})} under ${JSON.stringify(statements)}`,
          );
      }
    }
    process.stdout.write(`${JSON.stringify({ ...counts, unexplained: unexplained.length })}\n`);
    expect(unexplained.slice(0, 10)).toEqual([]);
    const agreeing = counts.bothAllow + counts.bothRefuse;
    expect(agreeing).toBeGreaterThanOrEqual(5_000);
    expect(Math.min(counts.bothAllow, counts.bothRefuse)).toBeGreaterThan(agreeing / 4);
    expect(counts.stricter).toBeLessThan(agreeing / 20);
  },
);
