/** `pileus verify`, `status` and GET after files of objects and of a volume are deleted. */
// @slow
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import type { Finding } from '#replicator/verify/index';
import { pileus, type TestCloud } from '../support/cloud.ts';
import { cloudStatus, startStorage } from '../support/light-clouds.ts';
import { S3Client } from '../support/s3-client.ts';

let cloud: TestCloud;
beforeAll(async () => {
  // The files of an object are found by its text.
  const proxy = { erasurePolicies: 'cold=4+2', compression: false };
  const settings = { cloud: { replicas: 3, devices: 6, partPower: 4 }, proxy };
  cloud = await startStorage('verify', settings);
});
afterAll(() => cloud.remove());

const bodyOf = (mark: string) => Buffer.alloc(6 * 1024 ** 2, `[${mark}]`);
const run = (...args: string[]) => pileus([...args, '--data', cloud.data]);
const odd = 'gone\u001b[2J';

async function swift(
  method: string,
  path: string,
  more: { body?: Buffer<ArrayBuffer>; policy?: string } = {},
) {
  const { url, token } = await cloud.session();
  const headers = {
    'x-auth-token': token,
    ...(more.policy && { 'x-storage-policy': more.policy }),
  };
  const answer = await fetch(`${url}/${encodeURI(path)}`, {
    method,
    headers,
    ...(more.body && { body: more.body }),
  });
  await answer.arrayBuffer();
  return answer.status;
}

/** The blob files with this content. Parity fragments have none. */
const filesOf = (mark: string): string[] =>
  fs
    .globSync(join(cloud.data, 'devices/**/blobs/**'))
    .filter((path) => fs.statSync(path).isFile() && fs.readFileSync(path).includes(`[${mark}]`));

test('the damaged objects and ranges are named until they are deleted', async () => {
  await swift('PUT', 'plain');
  await swift('PUT', 'coded', { policy: 'cold' });
  for (const path of ['plain/kept', `plain/${odd}`, 'plain/rotten', 'coded/kept', 'coded/gone'])
    expect(await swift('PUT', path, { body: bodyOf(path) })).toBe(201);
  const file = join(cloud.data, '..', 'disk.raw');
  fs.writeFileSync(file, bodyOf('volume'));
  await cloud.pileus(['volume', 'create', 'disk', '--from', file]);
  expect(await cloud.pileus(['verify'])).toMatch(/ 1 volume and 0 snapshots: no damage/);
  await cloud.down();
  for (const mark of [`plain/${odd}`, 'coded/gone', 'volume'])
    for (const path of filesOf(mark)) fs.rmSync(path);
  for (const path of filesOf('plain/rotten'))
    fs.writeFileSync(path, fs.readFileSync(path).fill(0, 2e6, 2e6 + 9));
  await cloud.restart();

  const deep = await run('verify', '--deep', '--json');
  const findings: Finding[] = JSON.parse(deep.stdout).findings;
  expect(
    findings
      .map(({ state, bucket, key, volume }) => `${state} ${volume ?? `${bucket}/${key}`}`)
      .sort(),
  ).toEqual(['lost coded/gone', 'lost disk', `lost plain/${odd}`, 'lost plain/rotten']);
  expect(deep.code).toBe(9);
  const text = await run('status');
  expect(text.stdout).toContain('lost: object plain/gone\\u001b[2J of project admin');
  expect(text.stdout).toMatch(/stored data: verified .* ago, 4 lost/);
  const health = await (await fetch(cloud.info.endpoints.health)).text();
  expect([health.includes('Data is lost in 4 objects'), health.includes('rotten')]).toEqual([
    true,
    false,
  ]);
  const metrics = await (await fetch(cloud.info.endpoints.metrics)).text();
  expect(metrics).toMatch(/^pileus_verify_lost 4$[\s\S]*^pileus_replicator_irreparable 4$/m);
  const s3 = new S3Client(cloud.info.endpoints.s3, cloud.info.s3);
  expect((await s3.send({ method: 'GET', path: '/coded/gone' })).status).toBe(500);
  s3.close();
  expect(await run('verify', 'nothing')).toMatchObject({
    code: 5,
    stderr: expect.stringContaining('No bucket or volume is named nothing'),
  });

  for (const path of [`plain/${odd}`, 'plain/rotten', 'coded/gone']) await swift('DELETE', path);
  await cloud.pileus(['volume', 'delete', 'disk', '--now']);
  await until(async () => (await cloudStatus(cloud)).verification?.lost === 0);
});
