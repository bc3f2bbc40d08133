/**
 * Random requests and listings during a migration from a real MinIO, and during imports from
 * SeaweedFS and Garage, against a model of what was stored. It needs `micromamba`.
 */
// @covers replicator/foreign objects/import
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { stringify } from 'yaml';
import { compareUtf8, inParallel, type Random, seededRandom } from '#common';
import { until } from '#common/testing/until';
import { uriEncode } from '../../common/http/uri-encode.ts';
import { freePortBase, pileus, runOk } from '../support/cloud.ts';
import { MinioServer, rootVariables } from '../support/minio-server.ts';
import { installPrograms } from '../support/programs.ts';
import { S3Client } from '../support/s3-client.ts';
import { daemonFolder, host, startDaemon } from './daemon.ts';

type Model = Map<string, string>;

const requests = Number(process.env.PILEUS_TEST_REQUESTS ?? 300);
const timeout = 900_000;
/** In the form that Garage requires. */
const [accessKey, secretKey] = [`GK${'1'.repeat(24)}`, '2'.repeat(64)];
const numbered = (prefix: string) => Array.from({ length: 30 }, (_, n) => `${prefix}${10 + n}`);
const apart = [
  ...['a/', 'a/b', 'a-b/', 'a.txt', 'a0', 'a b/c', 'b/a/b', 'b/a-b/c', 'b/a.c', 'c', 'c-d'],
  ...['a-b/', 'a/c/', 'b-', 'd/'].flatMap(numbered),
  // At a marker in `e/`, MinIO skips the rest of that folder and still lists `f`.
  ...['e-old/', 'e/'].flatMap(numbered),
  'f',
];
const nested = ['a/b', 'a/', 'a', 'a-b/', 'a-b/c', 'b'];
const pathOf = (bucket: string, key: string) => `/${bucket}/${uriEncode(key, true)}`;

/** The model has what the store acknowledged and then served. */
async function fill(s3: S3Client, bucket: string, keys: readonly string[]): Promise<Model> {
  await until(async () => (await s3.send({ method: 'PUT', path: `/${bucket}` })).status === 200);
  const bodyOf = (key: string) => (key.endsWith('/') ? '' : `old ${key}`.padEnd(4_000));
  for (const key of keys)
    await s3.send({ method: 'PUT', path: pathOf(bucket, key), body: bodyOf(key) });
  const model: Model = new Map();
  await inParallel(keys, 4, async (key) => {
    const { status, body } = await s3.send({ method: 'GET', path: pathOf(bucket, key) });
    if (status === 200 && String(body) === bodyOf(key)) model.set(key, bodyOf(key));
  });
  expect(model.size).toBeGreaterThanOrEqual(keys.length - 1);
  return model;
}

interface Listing {
  readonly prefix: string;
  readonly delimiter: string;
  readonly 'start-after': string;
  readonly 'max-keys': string;
}

/** All pages, or undefined if one failed. */
async function list(s3: S3Client, bucket: string, listing: Listing) {
  const found: string[] = [];
  for (let more = {}; ;) {
    const query = Object.entries({ 'list-type': '2', ...listing, ...more })
      .flatMap(([name, value]) => (value ? `${name}=${uriEncode(value, false)}` : []))
      .join('&');
    const { status, body } = await s3.send({ method: 'GET', path: `/${bucket}?${query}` });
    if (status === 503) return undefined;
    expect(status, String(body)).toBe(200);
    const entries = [...String(body).matchAll(/<(?:Key|CommonPrefixes><Prefix)>([^<]*)/g)];
    found.push(...entries.map(([, key = '']) => key).sort(compareUtf8));
    const token = /<NextContinuationToken>([^<]+)/.exec(String(body))?.[1];
    if (token === undefined) return found;
    more = { 'continuation-token': token };
  }
}

function expectedOf(model: Model, { prefix, delimiter, 'start-after': after }: Listing): string[] {
  const entries = [...model.keys()]
    .filter((key) => key.startsWith(prefix) && compareUtf8(key, after) > 0)
    .map((key) =>
      key.slice(0, (delimiter && key.indexOf(delimiter, prefix.length) + 1) || undefined),
    );
  return [...new Set(entries)].filter((key) => key !== after).sort(compareUtf8);
}

/** Returns the number of listings that failed. */
async function useAtRandom(s3: S3Client, bucket: string, model: Model, random: Random) {
  const pick = (some: readonly string[]) => some[random.below(some.length)] ?? '';
  const names = [...model.keys()];
  const name = () => pick(random.below(2) ? names : names.slice(0, 12).concat(nested));
  const start = () => name().slice(0, 1 + random.below(7));
  let failed = 0;
  for (let n = 0; n < (names.length > 10 ? requests : requests / 3); n++) {
    const [key, kind] = [name(), random.below(20)];
    const path = pathOf(bucket, key);
    if (kind === 0) {
      expect((await s3.send({ method: 'PUT', path, body: `new ${n}` })).status).toBe(200);
      model.set(key, `new ${n}`);
    } else if (kind === 1) {
      expect((await s3.send({ method: 'DELETE', path })).status).toBe(204);
      model.delete(key);
    } else if (kind < 6) await expectServed(s3, bucket, model, [key]);
    else {
      const listing = {
        prefix: random.below(2) ? '' : start(),
        delimiter: pick(['', '', '/', '/', '-']),
        'start-after': random.below(2) ? '' : start(),
        'max-keys': pick(['7', '20', '1000']),
      };
      const found = await list(s3, bucket, listing);
      if (found === undefined) failed += 1;
      else expect.soft(found, JSON.stringify(listing)).toEqual(expectedOf(model, listing));
    }
  }
  return failed;
}

async function expectServed(s3: S3Client, bucket: string, model: Model, keys = [...model.keys()]) {
  for (const key of keys) {
    const { status, body } = await s3.send({ method: 'GET', path: pathOf(bucket, key) });
    expect.soft(status === 404 ? undefined : String(body), key).toBe(model.get(key));
  }
}

async function expectStored(s3: S3Client, bucket: string, model: Model) {
  const all = { prefix: '', delimiter: '', 'start-after': '', 'max-keys': '' };
  expect(await list(s3, bucket, all)).toEqual(expectedOf(model, all));
  await expectServed(s3, bucket, model);
}

async function startServer(program?: string) {
  const server = await MinioServer.create(join(daemonFolder(), 'data'), program);
  onTestFinished(() => server.stop());
  await server.start(rootVariables);
  const data = join(server.folder, '.pileus');
  const command = (...args: string[]) => pileus([...args, '--data', data], { timeoutMs: timeout });
  return { server, s3: server.s3, data, command };
}

const programOf = async (name: string, file: string) =>
  join(await installPrograms({ conda: [name] }), 'bin', file);

test('a migration from MinIO', { timeout }, async () => {
  const old = await startServer(await programOf('minio-server', 'minio'));
  const [model, hiding] = [
    await fill(old.s3, 'apart', apart),
    await fill(old.s3, 'nested', nested),
  ];
  await fill(old.s3, 'empty', []);
  const { s3, command } = await startServer();
  expect((await command('migrate', old.server.url, '--follow', '--bandwidth', '1KiB')).code).toBe(
    0,
  );
  expect(await useAtRandom(s3, 'apart', model, seededRandom(1))).toBe(0);
  await command('migrate', old.server.url, '--bandwidth', '0');
  // No listing of MinIO shows `a/b` beside `a`, but its scanner counts it.
  await command('migrate', 'finish');
  expect(await command('migrate', 'status', '--wait')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('bucket nested: The source counts 6 keys, and lists 5'),
  });
  // A read copies it.
  await expectServed(s3, 'nested', hiding);
  await until(
    async () => (await command('migrate', 'status')).stdout.includes('no differences'),
    Boolean,
    { timeoutMs: 120_000 },
  );
  await old.server.stop();
  await expectStored(s3, 'apart', model);
  await expectStored(s3, 'nested', hiding);
});

async function startSeaweedFs(port: number) {
  const folder = daemonFolder();
  const identities = [{ name: 'a', credentials: [{ accessKey, secretKey }], actions: ['Admin'] }];
  fs.writeFileSync(join(folder, 's3.json'), JSON.stringify({ identities }));
  const ports = ['s3', 'master', 'volume', 'filer'].flatMap((part, at) => [
    `-${part}.port=${port + at}`,
    `-${part}.port.grpc=${port + 10 + at}`,
  ]);
  const flags = `-ip=${host} -ip.bind=${host} -dir=. -filer -s3 -s3.config=s3.json -s3.port.iceberg=0 -volume.max=50 -master.volumeSizeLimitMB=16 -master.telemetry=false`;
  const words = [await programOf('seaweedfs', 'weed'), 'server', ...flags.split(' '), ...ports];
  return await startDaemon(port, words, { cwd: folder });
}

async function startGarage(port: number) {
  const folder = daemonFolder();
  const settings = `metadata_dir = "${folder}/meta"
data_dir = "${folder}/data"
replication_factor = 1
rpc_bind_addr = "${host}:${port + 1}"
rpc_public_addr = "${host}:${port + 1}"
rpc_secret = "${secretKey}"
[s3_api]
s3_region = "us-east-1"
api_bind_addr = "${host}:${port}"
`;
  const [program, config] = [await programOf('garage', 'garage'), join(folder, 'garage.toml')];
  fs.writeFileSync(config, settings, { mode: 0o600 });
  const daemon = await startDaemon(port, [program, '-c', config, 'server']);
  const script = `g() { "$0" -c "${config}" "$@"; }
    g layout assign -z z -c 1G "$(g node id -q | cut -d@ -f1)" && g layout apply --version 1 &&
    g key import --yes ${accessKey} ${secretKey} && g key allow --create-bucket ${accessKey}`;
  await runOk('sh', ['-c', script, program]);
  return daemon;
}

test.each([
  ['SeaweedFS', startSeaweedFs],
  ['Garage', startGarage],
])('an import from %s', { timeout }, async (name, start) => {
  const port = await freePortBase();
  const daemon = await start(port);
  const endpoint = `http://${host}:${port}`;
  const old = new S3Client(endpoint, { access_key: accessKey, secret_key: secretKey });
  onTestFinished(() => old.close());
  const models = {
    apart: await fill(old, 'apart', apart),
    nested: await fill(old, 'nested', nested),
  };
  const { s3, data, command } = await startServer();
  const sources = stringify({ old: { endpoint, accessKey, secretKey } });
  fs.writeFileSync(join(data, 'import-sources.yaml'), sources, { mode: 0o600 });
  for (const [bucket, model] of Object.entries(models)) {
    const begin = (...more: string[]) =>
      command('bucket', 'import', bucket, '--from', 'old', ...more);
    expect(await begin('--follow', '--bandwidth', '1KiB')).toMatchObject({ code: 0 });
    const failed = await useAtRandom(s3, bucket, model, seededRandom(2));
    console.log(`${name}, ${bucket}: ${failed} listings failed`);
    // SeaweedFS lists folder by folder.
    expect(failed).toBeLessThanOrEqual(name === 'SeaweedFS' ? requests / 3 : 0);
    await begin('--bandwidth', '0');
    expect(await command('bucket', 'import', 'finish', bucket, '--wait')).toMatchObject({
      code: 0,
    });
  }
  daemon.freeze();
  for (const [bucket, model] of Object.entries(models)) await expectStored(s3, bucket, model);
});
