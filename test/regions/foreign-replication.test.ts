/** S3 bucket replication to a real MinIO, configured by an ordinary user with the aws CLI. */
// @covers proxy/s3/replication objects/replication
// @needs awscli

import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { freePortBase, runOk, TestCloud } from '../support/cloud.ts';
import { installPrograms } from '../support/programs.ts';
import { S3Client } from '../support/s3-client.ts';

const minioKeys = { access_key: 'minio-user', secret_key: 'minio-secret' };
const versioning = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
let cloud: TestCloud;
let minio: ChildProcess;

async function stopMinio(): Promise<void> {
  if (minio?.kill('SIGKILL')) await once(minio, 'exit');
}

afterAll(async () => {
  await stopMinio();
  await cloud?.remove();
});

async function startMinio(port: number): Promise<void> {
  const program = join(await installPrograms({ conda: ['minio-server'] }), 'bin/minio');
  const home = join(cloud.data, '..');
  const env = {
    HOME: home,
    MINIO_ROOT_USER: minioKeys.access_key,
    MINIO_ROOT_PASSWORD: minioKeys.secret_key,
    MINIO_BROWSER: 'off',
    MINIO_UPDATE: 'off',
  };
  minio = spawn(
    program,
    ['server', '--quiet', '--address', `127.0.0.1:${port}`, join(home, 'minio')],
    { env, stdio: 'ignore' },
  );
  const isReady = () =>
    fetch(`http://127.0.0.1:${port}/minio/health/cluster`).then(
      ({ ok }) => ok,
      () => false,
    );
  await until(isReady, Boolean);
}

test('objects, parts, tags and markers arrive, also after both ends were killed', async () => {
  cloud = await TestCloud.start('foreign-replication', 'cloud: {partPower: 6}', [
    '--only',
    'storage',
  ]);
  const port = await freePortBase();
  await startMinio(port);
  const endpoint = `http://127.0.0.1:${port}`;
  const far = {
    endpoint,
    accessKey: minioKeys.access_key,
    secretKey: minioKeys.secret_key,
    projects: ['*'],
    buckets: ['copy'],
  };
  fs.writeFileSync(join(cloud.data, 'replication-targets.yaml'), JSON.stringify({ far }), {
    mode: 0o600,
  });
  const { s3 } = JSON.parse(
    await cloud.pileus(
      'user create ann --project ann --password secret-of-ann --s3 --json'.split(' '),
    ),
  );
  const [here, there] = [
    new S3Client(cloud.info.endpoints.s3, s3),
    new S3Client(endpoint, minioKeys),
  ];
  const env = {
    ...cloud.s3Env(),
    AWS_ACCESS_KEY_ID: s3.access_key,
    AWS_SECRET_ACCESS_KEY: s3.secret_key,
  };
  const aws = (words: string, input: Buffer | string = '') =>
    runOk('aws', ['--endpoint-url', cloud.info.endpoints.s3, ...words.split(' ')], { env, input });
  for (const [client, path] of [
    [here, '/source'],
    [there, '/copy'],
  ] as const) {
    await client.send({ method: 'PUT', path });
    await client.send({ method: 'PUT', path: `${path}?versioning`, body: versioning });
  }
  const rules = (bucket: string) => ({
    Role: 'unused',
    Rules: [
      {
        ID: 'all',
        Status: 'Enabled',
        Priority: 1,
        Filter: {},
        DeleteMarkerReplication: { Status: 'Enabled' },
        Destination: { Bucket: `arn:aws:s3:far::${bucket}` },
      },
    ],
  });
  const configure = (bucket: string) =>
    aws(
      `s3api put-bucket-replication --bucket source --replication-configuration ${JSON.stringify(rules(bucket))}`,
    );
  await expect(configure('other')).rejects.toThrow(/may not replicate/);
  await configure('copy');
  expect(JSON.parse(await aws('s3api get-bucket-replication --bucket source'))).toEqual({
    ReplicationConfiguration: rules('copy'),
  });

  const statusOf = async (key: string) =>
    (await here.send({ method: 'HEAD', path: `/source/${key}` })).headers[
      'x-amz-replication-status'
    ];
  const arrived = async (key: string) => {
    await until(
      () => statusOf(key),
      (status) => status === 'COMPLETED',
      { timeoutMs: 60_000 },
    );
    const ours = await here.send({ method: 'GET', path: `/source/${key}` });
    const theirs = await there.send({ method: 'GET', path: `/copy/${key}` });
    expect(theirs.body.equals(ours.body)).toBe(true);
    for (const name of ['etag', 'content-type', 'x-amz-meta-colour', 'x-amz-tagging-count'])
      expect(theirs.headers[name], name).toBe(ours.headers[name]);
  };
  const awkward = encodeURIComponent('a b+c%?&ö=');
  await aws('s3 cp - s3://source/parts --metadata colour=red', randomBytes(9 * 2 ** 20));
  await here.send({
    method: 'PUT',
    path: `/source/${awkward}`,
    body: '',
    headers: { 'x-amz-tagging': 'a=b' },
  });
  for (const key of ['parts', awkward]) await arrived(key);

  await stopMinio();
  for (const body of ['one', 'two', 'three'])
    await here.send({ method: 'PUT', path: '/source/late', body });
  await here.send({ method: 'DELETE', path: `/source/${awkward}` });
  await here.send({
    method: 'PUT',
    path: '/source/parts?tagging',
    body: '<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>',
  });
  expect(await statusOf('late')).toBe('PENDING');
  cloud.killNine();
  await Promise.all([cloud.restart(), startMinio(port)]);
  for (const key of ['late', 'parts']) await arrived(key);
  await until(
    () => there.send({ method: 'HEAD', path: `/copy/${awkward}` }),
    ({ status }) => status === 404,
    { timeoutMs: 60_000 },
  );
  expect(
    String((await there.send({ method: 'GET', path: '/copy?versions' })).body).match(/<Version>/g),
  ).toHaveLength(5);
  for (const client of [here, there]) client.close();
});
