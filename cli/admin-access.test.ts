/** The administrator's credentials in output and files stay valid after any password change. */
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { parse } from 'yaml';
import { silentLogger } from '#common';
import { type DataFolder, dataFolder } from '#membership/folder/data-folder';
import type { CloudStatus } from '#membership/status/cloud-status';
import { AdminAccess } from '#server/control-plane/admin-access';
import { endpointsAt } from '#server/interfaces/endpoints';
import { settingsOf } from '#server/settings';
import { startTestCloud, type TestCloud } from '../core/identity/testing/cloud.ts';
import { dataOption } from './commands/options.ts';
import { renderWelcome } from './welcome.ts';

let cloud: TestCloud;
let folder: DataFolder;
let access: AdminAccess;

beforeAll(async () => {
  cloud = await startTestCloud();
  folder = dataFolder(fs.mkdtempSync(join(tmpdir(), 'pileus-access-')));
  fs.mkdirSync(folder.path('secrets'));
  const endpoints = endpointsAt({ host: '127.0.0.1', portBase: 8080 }, settingsOf({}).api);
  access = new AdminAccess({
    folder,
    identity: cloud.identity,
    admin: cloud.admin,
    log: silentLogger,
    cloud: { only: 'all', endpoints, data: folder.root, pid: 1 },
  });
  await access.write();
});

afterAll(async () => {
  await cloud.close();
  fs.rmSync(folder.root, { recursive: true });
});

/** The password that a shell and the openstack client would use. */
function passwords(): { shell: string; client: unknown } {
  const script = '. "$0"; printf %s "$OS_PASSWORD"';
  const env = { OS_PASSWORD: 'of an earlier shell' };
  const shell = execFileSync('/bin/sh', ['-c', script, folder.path('openrc')], { env }).toString();
  const client = parse(fs.readFileSync(folder.path('clouds.yaml'), 'utf8')).clouds.pileus.auth;
  return { shell, client: client.password };
}

const status = {
  missingRequirements: [],
  services: [],
  problems: [],
  machines: [],
  devices: [],
  redundancy: { unavailable: 0 },
  capacity: { usedBytes: 0, freeBytes: 0, rawUsedBytes: 0, rawFreeBytes: 0, policies: [] },
} as unknown as CloudStatus;

test('after a password change through the API, the old password is hidden and the reset command is shown', async () => {
  const { password } = cloud.admin;
  expect(passwords()).toEqual({ shell: password, client: password });
  expect(renderWelcome(await access.info(), status, { secrets: true })).toContain(password);

  const stop = access.follow();
  await cloud.identity.setPassword('admin', 'by the API');
  await stop();
  expect(passwords()).toEqual({ shell: '', client: undefined });
  const words = renderWelcome(await access.info(), status, { secrets: true });
  expect(words).not.toContain(password);
  expect(words).toContain('./pileus user password admin');
});

test('a password set by the operator works, is written to the client files and survives a restart', async () => {
  const password = `it's "new" $HOME \\ é`;
  await access.setPassword('admin', password);
  expect(await cloud.identity.authenticatePassword('admin:admin', password)).toBeDefined();
  expect(passwords()).toEqual({ shell: password, client: password });
  const kept = JSON.parse(fs.readFileSync(folder.path('secrets', 'admin.json'), 'utf8'));
  expect(kept).toEqual({ format: 'pileus-admin', version: 1, ...cloud.admin, password });
});

test("changing another user's password does not affect the administrator's", async () => {
  await cloud.identity.createUser({ project: 'team', name: 'ada', password: 'old' });
  const before = passwords();
  await access.setPassword('ada', 'new');
  expect(passwords()).toEqual(before);
  expect(await cloud.identity.hasPassword('ada', 'new')).toBe(true);
});

test('a rotation replaces the password and the S3 key, in identity and in the files', async () => {
  const keys = [cloud.admin.accessKey];
  for (const password of ['second', 'third']) {
    await access.rotate(password);
    const { s3 } = await access.info();
    expect(passwords()).toEqual({ shell: password, client: password });
    for (const file of ['openrc', 'secrets/admin.json'])
      expect(fs.readFileSync(folder.path(file), 'utf8')).toContain(s3.secret_key);
    expect((await cloud.identity.s3Secret(s3.access_key))?.secretKey).toBe(s3.secret_key);
    for (const old of keys) expect(await cloud.identity.s3Secret(old)).toBeUndefined();
    keys.push(s3.access_key);
  }
});

test('a rotation finds a renamed administrator, and spares the new holder of its name', async () => {
  const { identity } = cloud;
  const { accessKey } = cloud.admin;
  await identity.renameUser('admin', 'root');
  await identity.createUser({ project: 'team', name: 'admin', password: 'own' });
  await access.rotate('fourth');
  expect(await identity.hasPassword('root', 'fourth')).toBe(true);
  expect(await identity.hasPassword('admin', 'own')).toBe(true);
  expect(await identity.s3Secret(accessKey)).toBeUndefined();
  expect((await access.info()).admin).toMatchObject({ username: 'root', password: 'fourth' });
});

test('openrc selects the data folder for pileus commands', () => {
  const script = '. "$0"; printf %s "$PILEUS_DATA"';
  const named = execFileSync('/bin/sh', ['-c', script, folder.path('openrc')]).toString();
  expect(named).toBe(folder.root);
  vi.stubEnv('PILEUS_DATA', named);
  const command = new Command().addOption(dataOption());
  expect(command.parse([], { from: 'user' }).opts()).toEqual({ data: named });
  expect(command.parse(['--data', 'other'], { from: 'user' }).opts()).toEqual({ data: 'other' });
  vi.unstubAllEnvs();
});
