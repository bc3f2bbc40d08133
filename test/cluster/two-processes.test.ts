/** The data plane and the control plane as separate processes that restart independently. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startTimeOf } from '#common/system/processes';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { withNbd } from '../../bench/nbd-client.ts';
import { launcher, type TestCloud } from '../support/cloud.ts';
import { Keystone } from '../support/keystone.ts';
import { cloudStatus, startSimulated } from '../support/light-clouds.ts';
import { ProjectClient } from '../support/project-client.ts';
import { S3Client, type S3Keys } from '../support/s3-client.ts';

let cloud: TestCloud;
let client: ProjectClient;
let token: string;
let project: string;
let userId: string;
let disk: string;

beforeAll(async () => {
  cloud = await startSimulated('planes');
  client = new ProjectClient(cloud);
  ({ token } = await Keystone.open(cloud.info));
  const headers = { 'x-auth-token': token, 'x-subject-token': token };
  const answer = await fetch(`${cloud.info.endpoints.identity}/auth/tokens`, { headers });
  const scope = ((await answer.json()) as { token: Record<'project' | 'user', { id: string }> })
    .token;
  [project, userId] = [scope.project.id, scope.user.id];
  const create = ['volume', 'create', '--name', 'disk', '--size', '8MiB', '--export', '--json'];
  disk = JSON.parse(await cloud.pileus(create)).nbd;
  expect(await s3(cloud.info.s3, 'PUT', '/bucket')).toBe(200);
});
afterAll(() => cloud.remove());

const status = () => cloudStatus(cloud);
const states = async () => (await status()).processes.map(({ state }) => state);
const problems = async () => (await status()).problems.join('\n');

async function s3(keys: S3Keys, method: string, path: string, endpoint = cloud.info.endpoints.s3) {
  const s3Client = new S3Client(endpoint, keys);
  const { status } = await s3Client.send({ method, path });
  s3Client.close();
  return status;
}

async function newKeys(): Promise<S3Keys> {
  const path = `/v3/users/${userId}/credentials/OS-EC2`;
  const { credential } = await client.call<{ credential: Record<'access' | 'secret', string> }>(
    'POST',
    path,
    { tenant_id: project },
  );
  return { access_key: credential.access, secret_key: credential.secret };
}

async function expectStorageToWork(keys: S3Keys) {
  const { api, health } = cloud.info.endpoints;
  expect(await s3(keys, 'PUT', '/bucket/object')).toBe(200);
  expect(await s3(keys, 'GET', '/s3/bucket/object', api)).toBe(200);
  const headers = { 'x-auth-token': token };
  const swift = await fetch(`${api}/object-store/v1/AUTH_${project}/bucket/object`, { headers });
  expect(swift.status).toBe(200);
  await withNbd(disk, async (volume) => {
    await volume.write(0, Buffer.alloc(65_536, 7));
    await volume.flush();
  });
  expect((await fetch(health)).status).toBe(200);
}

test('status, metrics and the audit trail cover both processes', async () => {
  expect(await status()).toMatchObject({
    healthy: true,
    pid: cloud.info.pid,
    processes: [
      { name: 'data plane', state: 'running', pid: cloud.pidOf('data-plane'), restarts: 0 },
      { name: 'control plane', state: 'running', pid: cloud.pidOf('control-plane'), restarts: 0 },
    ],
  });
  const metrics = await (await fetch(cloud.info.endpoints.metrics)).text();
  const names = [...metrics.matchAll(/^# TYPE (\S+)/gm)].map(([, name]) => name);
  expect(names).toEqual([...new Set(names)]);
  expect(names).toEqual(
    expect.arrayContaining([
      'process_resident_memory_bytes',
      'pileus_control_plane_process_resident_memory_bytes',
      'pileus_api_requests_total',
    ]),
  );
  await fetch(`${cloud.info.endpoints.identity}/projects/none`, {
    method: 'DELETE',
    headers: { 'x-auth-token': token, 'pileus-origin': '{"remoteAddress":"192.0.2.1"}' },
  });
  const audit = async () => JSON.stringify(await client.call('GET', '/control/v1/audit'));
  await until(async () => expect(await audit()).toContain('/projects/none'));
  expect(await audit()).toContain('127.0.0.1');
  expect(await audit()).not.toContain('192.0.2.1');
});

test('while the control plane is frozen, storage works and revoked keys stay revoked', async () => {
  const [kept, revoked] = [await newKeys(), await newKeys()];
  expect(await s3(revoked, 'GET', '/')).toBe(200);
  await client.call('DELETE', `/v3/users/${userId}/credentials/OS-EC2/${revoked.access_key}`);
  const pid = cloud.pidOf('control-plane');
  process.kill(pid, 'SIGSTOP');
  try {
    expect(await s3(revoked, 'GET', '/')).toBe(403);
    await expectStorageToWork(kept);
    await until(async () => expect(await states()).toEqual(['running', 'unresponsive']));
    expect(await problems()).toContain(`the control plane (pid ${pid}) is not responding`);
  } finally {
    process.kill(pid, 'SIGCONT');
  }
  await until(async () => expect(await states()).toEqual(['running', 'running']));
});

test('a killed control plane is restarted, and API requests wait for it', async () => {
  const [dataPlane, killed] = [cloud.pidOf('data-plane'), cloud.pidOf('control-plane')];
  process.kill(killed, 'SIGKILL');
  await until(() => expect(fs.existsSync(`/proc/${killed}`)).toBe(false));
  const volumes = `/volume/v3/${project}/volumes`;
  const { volume } = await client.call<{ volume: { id: string } }>('POST', volumes, {
    volume: { size: 1 },
  });
  const shown = async () => (await client.call('GET', `${volumes}/${volume.id}`)).volume;
  await until(async () => expect(await shown()).toMatchObject({ status: 'available' }));
  expect((await status()).processes).toMatchObject([
    { pid: dataPlane, restarts: 0 },
    { state: 'running', restarts: 1, lastEnd: 'was ended by SIGKILL' },
  ]);
});

test('a killed data plane is restarted, and serves while the control plane cannot start', async () => {
  const keys = await newKeys();
  const policy = join(cloud.data, 'policy.yaml');
  fs.writeFileSync(policy, 'not: [yaml');
  process.kill(cloud.pidOf('data-plane'), 'SIGKILL');
  await until(async () =>
    expect(await problems()).toMatch(/control plane .* failed to start: .*policy\.yaml/),
  );
  expect(await status()).toMatchObject({ healthy: false, degraded: true, pid: cloud.info.pid });
  await expectStorageToWork(keys);
  expect(await s3(keys, 'PUT', '/meanwhile')).toBe(200);
  fs.rmSync(policy);
  await until(async () => expect((await status()).healthy).toBe(true));
  const audit = JSON.parse(await cloud.pileus(['audit', '--limit', '1000', '--json']));
  for (const record of [
    { action: 's3:CreateBucket', resource_name: 'meanwhile', user_name: 'admin' },
    { description: 'create EC2 credential', details: { user: 'admin' }, project_name: 'admin' },
    { action: 'cli:volume-create', resource_name: 'disk' },
  ])
    expect(audit).toContainEqual(expect.objectContaining(record));
  expect((await status()).processes[0]).toMatchObject({
    restarts: 1,
    lastEnd: 'was ended by SIGKILL',
  });
});

test('kill -9 of the cloud’s process id ends both planes', async () => {
  const planes = [cloud.pidOf('data-plane'), cloud.pidOf('control-plane')];
  process.kill(cloud.info.pid, 'SIGKILL');
  await until(() => expect(planes.map(startTimeOf)).toEqual([undefined, undefined]));
});

test('a stalled control plane is eventually killed, and Ctrl-C stops both planes cleanly', async () => {
  fs.appendFileSync(join(cloud.data, 'settings.yaml'), 'cloud: {controlPlaneStallMs: 20s}\n');
  const args = ['up', '--foreground', '--json', '--data', cloud.data];
  const child = spawn(launcher, args, { detached: true, stdio: ['ignore', 'pipe', 'inherit'] });
  await once(child.stdout, 'data');
  expect((await status()).pid).toBe(child.pid);
  process.kill(cloud.pidOf('control-plane'), 'SIGSTOP');
  await until(async () =>
    expect((await status()).processes[1]).toMatchObject({
      state: 'running',
      lastEnd: 'was killed because it did not respond for 20 s',
    }),
  );
  process.kill(-(child.pid ?? 0), 'SIGINT');
  expect(await once(child, 'exit')).toEqual([0, null]);
  expect(fs.readdirSync(join(cloud.data, 'run')).filter((name) => /pid$/.test(name))).toEqual([]);
});
