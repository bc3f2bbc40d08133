/** Start, stop and restart, and the errors that must end a start before anything listens. */
// @needs root

import * as fs from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { fetch } from '#common/testing/http';
import { freePortBase, pileus, runOk, scratchFolder, type TestCloud } from '../support/cloud.ts';
import { simulated, startSimulated } from '../support/light-clouds.ts';
import { S3Client } from '../support/s3-client.ts';

const scratch = scratchFolder('lifecycle');
afterAll(() => fs.rmSync(scratch, { recursive: true, force: true }));

/** Expects one message on standard error, and an exit code that is neither 0 nor a crash's. */
async function refusedStart(data: string, sentence: RegExp, portBase?: number): Promise<void> {
  const port = String(portBase ?? (await freePortBase()));
  const ran = await pileus(['up', '--data', data, '--port-base', port]);
  expect(ran.stderr).toMatch(sentence);
  expect(
    ran.stderr
      .trim()
      .split('\n')
      .filter((line) => line.startsWith('pileus: ')),
  ).toHaveLength(1);
  expect(ran.stderr).not.toMatch(/^\s+at /m);
  expect([0, 1, 70]).not.toContain(ran.code);
}

/** The contents of the cloud's private files, except certificates and the administrator's name. */
function secretsOf(data: string): string[] {
  const folder = join(data, 'secrets');
  const names = fs.readdirSync(folder).filter((name) => !name.endsWith('.pem'));
  return names.flatMap((name) => {
    const content = fs.readFileSync(join(folder, name));
    if (name === 'sealing.key') return [content.toString('hex'), content.toString('base64')];
    if (!name.endsWith('.json')) return content.toString('utf8').trim().split('\n');
    const { password, accessKey, secretKey } = JSON.parse(content.toString('utf8'));
    return [password, accessKey, secretKey];
  });
}

describe('a cloud with its own data folder', () => {
  let cloud: TestCloud;
  beforeAll(async () => {
    cloud = await startSimulated('lifecycle', { cloud: { workers: 1 } });
  });
  afterAll(() => cloud.remove());

  test('starts on an empty folder, tolerates a second up, and restarts with its data', async () => {
    const { info } = cloud;
    expect(Object.keys(info.endpoints)).toEqual(
      expect.arrayContaining(['s3', 'swift_auth_v1', 'identity', 'nbd', 'metrics']),
    );
    expect(info.s3.access_key).toMatch(/^[A-Za-z0-9]{16,}$/);
    expect(info.s3.secret_key).toMatch(/^[A-Za-z0-9]{32,}$/);

    const again = JSON.parse(await cloud.pileus(['up', '--json']));
    expect(again.pid).toBe(info.pid);

    const { url, token } = await cloud.session();
    const headers = { 'x-auth-token': token };
    expect((await fetch(`${url}/kept`, { method: 'PUT', headers })).status).toBe(201);
    expect(
      (await fetch(`${url}/kept/a`, { method: 'PUT', headers, body: 'still here' })).status,
    ).toBe(201);

    await cloud.down();
    expect((await pileus(['status', '--data', cloud.data])).code).not.toBe(0);
    await cloud.restart();
    expect(cloud.info.admin).toEqual(info.admin);
    expect(cloud.info.s3).toEqual(info.s3);
    const session = await cloud.session();
    const read = await fetch(`${session.url}/kept/a`, {
      headers: { 'x-auth-token': session.token },
    });
    expect(await read.text()).toBe('still here');
    const status = JSON.parse(await cloud.pileus(['status', '--json']));
    expect(status.healthy).toBe(true);
    expect(status.devices).toHaveLength(4);
  });

  test('serves metrics and health, and creates users with keys', async () => {
    expect(await (await fetch(cloud.info.endpoints.metrics)).text()).toMatch(/^# HELP /m);
    expect((await fetch(cloud.info.endpoints.health)).status).toBe(200);
    const args = [
      'user',
      'create',
      '--project',
      'team',
      'ada',
      '--password',
      'pass-word-1',
      '--s3',
      '--json',
    ];
    const user = JSON.parse(await cloud.pileus(args));
    expect(user.s3.access_key).toMatch(/^[A-Za-z0-9]+$/);
    const s3 = new S3Client(cloud.info.endpoints.s3, user.s3);
    expect((await s3.send({ method: 'PUT', path: '/of-the-team' })).status).toBe(200);
    const containersOf = async (name: string, key: string) => {
      const headers = { 'x-auth-user': name, 'x-auth-key': key };
      const login = (await fetch(cloud.info.endpoints.swift_auth_v1, { headers })).headers;
      const token = { 'x-auth-token': login.get('x-auth-token') ?? '' };
      return await (await fetch(login.get('x-storage-url') ?? '', { headers: token })).text();
    };
    expect(await containersOf('team:ada', 'pass-word-1')).toBe('of-the-team\n');
    const { project, username, password } = cloud.info.admin;
    expect(await containersOf(`${project}:${username}`, password)).not.toContain('of-the-team');
    const twice = await pileus([...args, '--data', cloud.data]);
    expect(twice.code).not.toBe(0);
    expect(twice.stderr).toMatch(/^pileus: .*Duplicate entry found with name ada/);

    // The support bundle must not contain any credential of this cloud.
    const report = join(scratch, 'report.tar.gz');
    await pileus(['doctor', '--bundle', report, '--data', cloud.data]);
    const told = await runOk('tar', ['xzOf', report]);
    expect(told).toContain('"healthy": true');
    const secrets = [...secretsOf(cloud.data), user.s3.secret_key, 'pass-word-1'];
    expect(secrets.length).toBeGreaterThan(8);
    expect(secrets.filter((secret) => told.includes(secret))).toEqual([]);
  });

  test('restarts with full devices, so that data can be deleted', async () => {
    await cloud.down();
    const before = `${cloud.data}-before`;
    fs.renameSync(cloud.data, before);
    fs.mkdirSync(cloud.data);
    await runOk('mount', ['-t', 'tmpfs', '-o', 'size=300m', 'tmpfs', cloud.data]);
    try {
      await runOk('cp', ['-a', `${before}/.`, cloud.data]);
      await cloud.restart();
      expect((await pileus(['status', '--data', cloud.data])).stdout).toContain('d1 is full');
    } finally {
      await cloud.down();
      await runOk('umount', [cloud.data]);
    }
  });
});

describe('a start is refused for', () => {
  test('a wrong setting', async () => {
    const data = join(scratch, 'wrong-setting');
    fs.mkdirSync(data);
    fs.writeFileSync(join(data, 'settings.yaml'), 'cloud:\n  devicess: 3\n  replicas: many\n');
    await refusedStart(
      data,
      /devicess: there is no such setting \(did you mean devices\?\)[\s\S]*replicas: expected a whole number/,
    );
  });

  test('a port in use', async () => {
    const base = await freePortBase();
    const taken = createServer();
    await new Promise<void>((resolve) => taken.listen(base, '127.0.0.1', resolve));
    const data = join(scratch, 'port');
    fs.mkdirSync(data);
    const settings = simulated({ cloud: { workers: 1 } });
    fs.writeFileSync(join(data, 'settings.yaml'), JSON.stringify(settings));
    await refusedStart(
      data,
      new RegExp(`port ${base} of 127.0.0.1: choose other ports with --port-base`),
      base,
    );
    await new Promise((resolve) => taken.close(resolve));
  });

  test('a data folder of a newer version', async () => {
    const data = join(scratch, 'newer');
    fs.mkdirSync(data);
    fs.writeFileSync(join(data, 'pileus.json'), JSON.stringify({ formatVersion: 99 }));
    await refusedStart(data, /written by a newer version of Pileus/);
  });

  test('a folder with unrelated files', async () => {
    const data = join(scratch, 'other');
    fs.mkdirSync(data);
    fs.writeFileSync(join(data, 'thesis.tex'), '');
    await refusedStart(data, /is not a Pileus data folder/);
    fs.rmSync(join(data, 'thesis.tex'));
    // Devices that contain foreign files.
    fs.mkdirSync(join(data, 'devices/d1/photos'), { recursive: true });
    await refusedStart(data, /is not a Pileus data folder/);
  });

  test('a full disk', async () => {
    const data = join(scratch, 'full');
    fs.mkdirSync(data);
    await runOk('mount', ['-t', 'tmpfs', '-o', 'size=8m', 'tmpfs', data]);
    try {
      await refusedStart(data, /disk is full/);
    } finally {
      await runOk('umount', [data]);
    }
  });
});
