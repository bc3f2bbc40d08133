/** Bucket changes are visible at once on all members, even with one of three machines off. */
// @covers objects/containers
// @needs root namespaces procps

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { TestMachines } from '../support/machines/test-machines.ts';
import { S3Client } from '../support/s3-client.ts';

let machines: TestMachines;
let one: S3Client;
let other: S3Client;
let otherUrl: string;
let account: string;

beforeAll(async () => {
  machines = await TestMachines.start('buckets', { count: 3, disks: 1 });
  await machines.formCluster({ cloud: { partPower: 6 }, replicator: { settleMs: 100 } }, [
    '--only',
    'storage',
  ]);
  const { endpoints, s3, admin } = await machines.get('m1').info();
  otherUrl = endpoints.s3.replace(machines.get('m1').address, machines.get('m2').address);
  expect(otherUrl).not.toBe(endpoints.s3);
  [one, other] = [new S3Client(endpoints.s3, s3), new S3Client(otherUrl, s3)];
  const headers = {
    'x-auth-user': `${admin.project}:${admin.username}`,
    'x-auth-key': admin.password,
  };
  const session = await fetch(endpoints.swift_auth_v1, { headers });
  account = session.headers.get('x-storage-url')?.split('/').at(-1) ?? '';
});
afterAll(async () => {
  one?.close();
  other?.close();
  await machines?.remove();
});

async function ok(client: S3Client, method: string, path: string, body?: string) {
  const answer = await client.send({ method, path, ...(body === undefined ? {} : { body }) });
  expect(answer.status, `${method} ${path}: ${answer.body}`).toBeLessThan(300);
  return { text: String(answer.body), versionId: answer.headers['x-amz-version-id'] };
}

async function timed(...request: Parameters<typeof ok>): Promise<void> {
  const beganMs = performance.now();
  await ok(...request);
  const tookMs = performance.now() - beganMs;
  process.stdout.write(`${request[1]} ${request[2]}: ${tookMs.toFixed(0)} ms\n`);
}

const versioning = (status: string) =>
  `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`;

describe.each(['healthy', 'degraded'])('in a %s cluster', (state) => {
  beforeAll(async () => {
    if (state === 'healthy') return;
    await machines.get('m3').powerOff();
    // Until the others have missed its heartbeats.
    await new Promise((resolve) => setTimeout(resolve, 6_000));
  });

  test('versioning applies to the next write', async () => {
    const bucket = `/versions-${state}`;
    await ok(other, 'PUT', bucket);
    await ok(one, 'PUT', `${bucket}/k`, 'before');
    await timed(other, 'PUT', `${bucket}?versioning`, versioning('Enabled'));
    expect((await ok(one, 'GET', `${bucket}?versioning`)).text).toContain('Enabled');
    expect((await ok(one, 'PUT', `${bucket}/k`, 'version')).versionId).toMatch(/^[0-9a-f]+$/);
    expect((await ok(other, 'GET', `${bucket}/k?versionId=null`)).text).toBe('before');
    await timed(one, 'PUT', `${bucket}?versioning`, versioning('Suspended'));
    await ok(other, 'PUT', `${bucket}/k`, 'suspended');
    expect((await ok(one, 'GET', `${bucket}/k?versionId=null`)).text).toBe('suspended');
  });

  test('a bucket is deleted and created again', async () => {
    const bucket = `/again-${state}`;
    await ok(one, 'PUT', bucket);
    await ok(other, 'HEAD', bucket);
    await timed(one, 'DELETE', bucket);
    expect((await other.send({ method: 'HEAD', path: bucket })).status).toBe(404);
    await ok(one, 'PUT', bucket);
    await ok(one, 'PUT', `${bucket}/k`, 'new');
    expect((await ok(other, 'GET', `${bucket}/k`)).text).toBe('new');
  });

  test('a policy grants and revokes access', async () => {
    const name = `policy-${state}`;
    const anonymous = async () =>
      (await fetch(new URL(`/${name}/k`, otherUrl), { method: 'HEAD' })).status;
    await ok(one, 'PUT', `/${name}`);
    await ok(one, 'PUT', `/${name}/k`, 'text');
    expect(await anonymous()).toBe(403);
    const Statement = [
      {
        Effect: 'Allow',
        Principal: '*',
        Action: 's3:GetObject',
        Resource: `arn:aws:s3:::${name}/*`,
      },
    ];
    await timed(
      one,
      'PUT',
      `/${name}?policy`,
      JSON.stringify({ Version: '2012-10-17', Statement }),
    );
    expect(await anonymous()).toBe(200);
    await ok(one, 'DELETE', `/${name}?policy`);
    expect(await anonymous()).toBe(403);
  });

  test('resharding fails no request and hides no write', async () => {
    const name = `shards-${state}`;
    await ok(one, 'PUT', `/${name}`);
    let isDone = false;
    const alternate = async (key: string) => {
      for (let count = 0; !isDone; count++) {
        const [writer, reader] = count % 2 === 0 ? [one, other] : [other, one];
        await ok(writer, 'PUT', `/${name}/${key}`, `${count}`);
        expect((await ok(reader, 'GET', `/${name}/${key}`)).text).toBe(`${count}`);
      }
    };
    const beganMs = performance.now();
    const split = machines
      .get('m1')
      .pileus(['bucket', 'split', name, '--project', account, '--wait'])
      .finally(() => {
        isDone = true;
      });
    await Promise.all([split, ...['a', 'b', 'c', 'd'].map(alternate)]);
    process.stdout.write(`bucket split --wait: ${(performance.now() - beganMs).toFixed(0)} ms\n`);
  });
});
