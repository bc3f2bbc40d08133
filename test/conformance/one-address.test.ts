/** All services share one address and one certificate, which clients verify against the CA. */
// @needs awscli curl python3-boto3 python3-swiftclient python3-keystoneclient python3-openstackclient python3-gnocchiclient python3-heatclient libnbd-bin

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { run, runOk, type TestCloud } from '../support/cloud.ts';
import { startSimulated } from '../support/light-clouds.ts';

let cloud: TestCloud;
let env: Record<string, string>;
let api: string;
beforeAll(async () => {
  cloud = await startSimulated('one-address', { api: { tls: true } });
  ({ api = '' } = cloud.info.endpoints as Record<string, string>);
  const openrc = fs.readFileSync(join(cloud.data, 'openrc'), 'utf8');
  env = Object.fromEntries(
    [...openrc.matchAll(/^export (\w+)='(.*)'$/gm)].map(([, name = '', value = '']) => [
      name,
      value,
    ]),
  );
});
afterAll(() => cloud.remove());

const client = (program: string, ...args: string[]) => runOk(program, args, { env });

describe('one address', () => {
  it("is the catalog's endpoint for identity, images and objects", async () => {
    const catalog = await client('openstack', 'catalog', 'list', '-f', 'value', '-c', 'Endpoints');
    const urls = [...catalog.matchAll(/'url': '([^']+)'/g)].map(([, url]) => url ?? '');
    expect(urls.length).toBeGreaterThan(10);
    expect(urls.filter((url) => !url.startsWith(`${api}/`))).toEqual([]);
    await client('swift', 'upload', 'first', 'package.json');
    expect(await client('swift', 'list', 'first')).toBe('package.json\n');
    expect(await client('openstack', 'image', 'list', '-f', 'json')).toContain('[');
  });

  it('exports a volume over TLS, at an address that libnbd opens with the key', async () => {
    await cloud.pileus(['volume', 'create', 'secured', '--size', '1MiB']);
    const { uri, psk } = JSON.parse(await cloud.pileus(['volume', 'export', 'secured', '--json']));
    const keys = join(cloud.data, '../keys.psk');
    fs.writeFileSync(keys, psk);
    const seen = JSON.parse(await client('nbdinfo', '--json', `${uri}?tls-psk-file=${keys}`));
    expect(seen).toMatchObject({ TLS: true, exports: [{ 'export-size': 2 ** 20 }] });
  });

  it("serves the operator's API, and finds resources by name", async () => {
    const token = await client('openstack', 'token', 'issue', '-f', 'value', '-c', 'id');
    const header = `X-Auth-Token: ${token.trim()}`;
    const get = async (path: string) =>
      JSON.parse(
        await client('curl', '-sf', '--cacert', env.OS_CACERT ?? '', '-H', header, api + path),
      );
    const { devices } = await get('/control/v1/cloud/devices');
    expect(devices[0]).toMatchObject({ name: 'd1', node: 'controller', weight: 100 });
    const { results, failed } = await get('/control/v1/search?q=IRS');
    expect([results.containers, failed]).toMatchObject([[{ name: 'first' }], []]);
    const { me } = await get('/control/v1/me?service=control');
    expect(me.may.control).toContain('ring:apply');
  });

  it('verifies S3 signatures of paths below a prefix', async () => {
    const s3 = (...args: string[]) => client('aws', '--endpoint-url', `${api}/s3`, 's3', ...args);
    await s3('mb', 's3://second');
    await s3('cp', 'package.json', 's3://second/a key/with +signs');
    const copy = await s3('cp', 's3://second/a key/with +signs', '-');
    expect(copy).toBe(fs.readFileSync('package.json', 'utf8'));
    const presigned = (await s3('presign', 's3://second/a key/with +signs')).trim();
    expect(await client('curl', '-sf', '--cacert', env.OS_CACERT ?? '', presigned)).toBe(copy);
  });

  it('returns the location of a completed multipart upload', async () => {
    const script = [
      'import boto3, sys',
      "s3 = boto3.client('s3', endpoint_url=sys.argv[1], region_name='us-east-1')",
      "at = {'Bucket': 'second', 'Key': 'put together'}",
      "at['UploadId'] = s3.create_multipart_upload(**at)['UploadId']",
      "part = s3.upload_part(PartNumber=1, Body=b'x', **at)",
      "parts = {'Parts': [{'PartNumber': 1, 'ETag': part['ETag']}]}",
      "print(s3.complete_multipart_upload(MultipartUpload=parts, **at)['Location'])",
    ];
    const told = await client(
      '/usr/bin/python3',
      '-W',
      'ignore',
      '-c',
      script.join('\n'),
      `${api}/s3`,
    );
    expect(told.trim()).toBe(`${api}/s3/second/put%20together`);
  });

  it('refuses clients that do not trust the CA or use plain HTTP', async () => {
    const distrusting = await run('curl', ['-s', `${api}/identity/v3`], {
      env: { CURL_CA_BUNDLE: '' },
    });
    expect(distrusting.code).toBe(60);
    const plain = await run('curl', ['-s', `${api.replace('https', 'http')}/identity/v3`]);
    expect(plain.code).not.toBe(0);
  });

  it("reports the cloud's activity to operators", async () => {
    const lines = await cloud.pileus(['audit', '--action', 'POST /v3/auth/tokens', '--json']);
    expect(JSON.parse(lines)).not.toEqual([]);
    expect(await cloud.pileus(['operation', 'list', '--json'])).toContain('[');
    expect(await cloud.pileus(['events'])).toBeDefined();
  });
});
