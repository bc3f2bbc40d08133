/** `apply` and `export` against the answers that real requests get. */
// @slow
// @covers cli/tenants proxy/admin

import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import { inParallel, seededRandom } from '#common';
import { fetch } from '#common/testing/http';
import { publicBlocks } from '#core/control/calls/storage-call-table';
import { dataFolder } from '#membership/folder/data-folder';
import { call } from '#server/operator/client';
import { makeChanges, planFile } from '../../../cli/tenants/apply-file.ts';
import { type Call, localConnection } from '../../../cli/tenants/connection.ts';
import { parseTenants } from '../../../cli/tenants/file/tenants-file.ts';
import { TestCloud } from '../../support/cloud.ts';
import { S3Client } from '../../support/s3-client.ts';
import { accessKeys, buckets, folders, randomFile, secrets } from './random-files.ts';

const random = seededRandom(Number(process.env.PILEUS_TEST_SEED ?? 1));
const rounds = Number(process.env.PILEUS_TEST_ROUNDS ?? 3);
const allBuckets = [...buckets, 'added'];

let first: TestCloud;
let second: TestCloud;

beforeAll(async () => {
  const settings = 'cloud: { replicas: 1, devices: 1, partPower: 6 }';
  const start = (name: string) => TestCloud.start(name, settings, ['--only', 'storage']);
  first = await start('access-first');
  second = await start('access-second');
});
afterAll(async () => {
  await first?.remove();
  await second?.remove();
});

/** Returns the number of changes. */
async function apply(cloud: TestCloud, text: string, afterCall = async (_: string) => {}) {
  const connection = localConnection(dataFolder(cloud.data));
  const file = parseTenants(text, 'tenants.yaml', secrets);
  const { changes } = await planFile(file, connection, { prune: true });
  const watched: Call = async (name, args) => {
    const result = await connection.call(name, args);
    await afterCall(`${name} ${JSON.stringify(args)}`);
    return result;
  };
  await makeChanges(changes, watched);
  return changes.length;
}

const pathsIn = (bucket: string) => folders.map((one) => `/${bucket}/${encodeURIComponent(one)}`);

/** No policy of a random file denies an upload. */
async function fill(cloud: TestCloud, names: readonly string[]): Promise<void> {
  const s3 = new S3Client(cloud.info.endpoints.s3, cloud.info.s3);
  for (const path of names.flatMap(pathsIn))
    expect((await s3.send({ method: 'PUT', path, body: 'x' })).status).toBe(200);
}

/** The requests that succeed, unsigned and by each key with each secret. They change nothing. */
async function allowedIn(cloud: TestCloud, names = allBuckets): Promise<string[]> {
  const endpoint = cloud.info.endpoints.s3;
  const requests = names.flatMap((bucket) => [
    { method: 'GET', path: `/${bucket}` },
    ...pathsIn(bucket).flatMap((path) => [
      { method: 'GET', path },
      { method: 'DELETE', path: `${path}-missing` },
    ]),
  ]);
  const keys = accessKeys.flatMap((access_key) =>
    Object.values(secrets).map((secret_key) => ({ access_key, secret_key })),
  );
  const allowed: string[] = [];
  await inParallel([undefined, ...keys], 8, async (key) => {
    const s3 = key && new S3Client(endpoint, key);
    for (const { method, path } of requests) {
      const reply = await (s3?.send({ method, path }) ?? fetch(endpoint + path, { method }));
      const body = 'text' in reply ? await reply.text() : String(reply.body);
      const request = `${key ? Object.values(key) : 'anybody'} ${method} ${path}`;
      if (/InvalidAccessKeyId|SignatureDoesNotMatch/.test(body)) break;
      if (reply.status >= 500) throw new Error(`${request}: ${body}`);
      if (reply.status < 300) allowed.push(request);
    }
  });
  return allowed.sort();
}

test('no step from one random file to another allows what both deny', async () => {
  await apply(first, JSON.stringify(randomFile(random)));
  await fill(first, buckets);
  for (let round = 0; round < rounds; round++) {
    const text = JSON.stringify(randomFile(random, allBuckets));
    const before = await allowedIn(first);
    const steps: [string, string[]][] = [];
    await apply(first, text, async (step) => void steps.push([step, await allowedIn(first)]));
    const either = new Set([...before, ...(await allowedIn(first))]);
    for (const [step, allowed] of steps)
      expect(
        allowed.filter((one) => !either.has(one)),
        `round ${round}, ${step}`,
      ).toEqual([]);
    expect([steps.length > 5, either.size > 0, await apply(first, text)]).toEqual([true, true, 0]);
  }
}, 600_000);

/** What commands and clients do to a bucket, and a file does not. */
async function alter(container: string): Promise<void> {
  const folder = dataFolder(first.data);
  for (const access of ['off', 'read'] as const)
    if (random.below(3) === 0)
      await call(folder, 'bucket-public', { container, access, keepLinks: true });
  const flags = publicBlocks.map((one) => `<${one}>${random.below(2) === 0}</${one}>`).join('');
  const body = `<PublicAccessBlockConfiguration>${flags}</PublicAccessBlockConfiguration>`;
  const request = { method: 'PUT', path: `/${container}?publicAccessBlock`, body };
  const s3 = new S3Client(first.info.endpoints.s3, first.info.s3);
  if (random.below(2) === 0) expect((await s3.send(request)).status).toBe(200);
}

/** The export, with the secrets that the file gave. */
function withSecrets(exported: string, file: object): string {
  const names = new Map<string, unknown>();
  JSON.stringify(file, (key, value) => {
    if (accessKeys.includes(key)) names.set(key, value?.secretEnv);
    return value;
  });
  return JSON.stringify(parse(exported), (key, value) =>
    names.has(key) ? { ...value, secretEnv: names.get(key) } : value,
  );
}

test('an export changes nothing in its cloud, and gives an empty one the same answers', async () => {
  const names = [...allBuckets, ...Array.from({ length: 9 }, (_, at) => `${at}.10`)];
  const file = randomFile(random, names);
  await apply(first, JSON.stringify(file));
  await fill(first, names);
  for (const name of names) await alter(name);
  const allowed = await allowedIn(first, names);
  expect(allowed.length).toBeGreaterThan(0);
  const exported = await first.pileus(['export']);
  expect(await apply(first, exported)).toBe(0);
  await apply(second, withSecrets(exported, file));
  await fill(second, names);
  expect(await allowedIn(first, names)).toEqual(allowed);
  expect(await allowedIn(second, names)).toEqual(allowed);
  expect(await second.pileus(['export'])).toBe(exported);
}, 600_000);
