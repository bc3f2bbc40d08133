/** Runs the operator's guides as printed, on a cloud with data. Only paths and ports differ. */
// @covers docs/operator
// @needs root servers networks curl

import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { systemClock, systemRandom } from '#common';
import { fetch } from '#common/testing/http';
import { noise } from '#common/testing/noise';
import { createCa, issueCertificate } from '#wire';
import {
  type CloudInfo,
  freePortBase,
  launcher,
  root,
  runOk,
  scratchFolder,
  TestCloud,
} from '../support/cloud.ts';

const scratch = scratchFolder('procedures');
const at = (name: string) => join(scratch, name);
const [srv, data, other] = [at('srv'), at('data'), at('other')];
const bases = new Map<string, number>();
const settings =
  'image: { guest: false }\nidentity: { passwordCostLog2: 10 }\ncloud: { partPower: 6 }\n';
const body = noise(300_000, 'kept through everything ');

/** The page's line that contains this text, or the block that begins with it. */
function printed(page: string, words: string): string {
  const lines = fs.readFileSync(join(root, 'docs/operator', page), 'utf8').split('\n');
  const found = lines.filter((line) => line.startsWith('./pileus') && line.includes(words));
  if (found.length !== 1) throw new Error(`${page} has "${words}" ${found.length} times`);
  return found[0] ?? '';
}

/** Runs the command in the program's folder, in a shell that has read `openrc`. */
async function type(
  page: string,
  words: string,
  input = '',
  rc = join(srv, 'pileus', 'openrc'),
): Promise<string> {
  const here = printed(page, words)
    .replaceAll('/srv', srv)
    .replaceAll('/data/', `${data}/`)
    .replace('-C /data', `-C ${data}`)
    .replace('ssh other tar xpf - -C /data', `tar xpf - -C ${other}`)
    .replaceAll('/mnt/usb', scratch)
    .replaceAll('/root/passphrase', at('passphrase'))
    .replace(' photos', ' kept')
    .replaceAll(/--port-base (\d+)/g, (_, base: string) => `--port-base ${bases.get(base)}`);
  return await runOk('sh', ['-ec', `[ ! -e ${rc} ] || . ${rc}\n${here}`], { input });
}

const infoOf = async (folder: string) =>
  JSON.parse(await runOk(launcher, ['up', '--json', '--data', folder])) as CloudInfo;

/** Uses the password in the client files. */
async function logIn(folder: string) {
  const { endpoints } = await infoOf(folder);
  const script = '. "$0/openrc" && printf "%s\\n" "$OS_PROJECT_NAME:$OS_USERNAME" "$OS_PASSWORD"';
  const [user = '', key = ''] = (await runOk('sh', ['-c', script, folder])).split('\n');
  const headed = { 'x-auth-user': user, 'x-auth-key': key };
  const login = await fetch(endpoints.swift_auth_v1, { headers: headed });
  const [url, token] = ['x-storage-url', 'x-auth-token'].map((name) => login.headers.get(name));
  return { url, token };
}

async function request(folder: string, method: string, path: string, content?: Buffer) {
  const { url, token } = await logIn(folder);
  const headers = { 'x-auth-token': token ?? '' };
  return await fetch(`${url}${path}`, { method, headers, ...(content && { body: content }) });
}

async function expectData(folder: string): Promise<void> {
  const answer = await request(folder, 'GET', '/kept/object');
  expect(answer.status).toBe(200);
  expect(Buffer.from(await answer.arrayBuffer()).equals(body)).toBe(true);
}

beforeAll(async () => {
  for (const folder of [join(srv, 'pileus'), join(srv, 'second'), data, other])
    fs.mkdirSync(folder, { recursive: true });
  for (const name of ['pileus', 'second'])
    fs.writeFileSync(join(srv, name, 'settings.yaml'), settings);
  for (const base of ['8080', '9080', '9180']) bases.set(base, await freePortBase());
  const place = ['--data', join(srv, 'pileus'), '--port-base', `${bases.get('8080')}`];
  await runOk(launcher, ['up', ...place]);
  await request(join(srv, 'pileus'), 'PUT', '/kept');
  expect((await request(join(srv, 'pileus'), 'PUT', '/kept/object', body)).status).toBe(201);
});
afterAll(async () => {
  for (const folder of [
    join(srv, 'pileus'),
    join(srv, 'second'),
    join(data, 'pileus'),
    join(other, 'pileus'),
  ])
    if (fs.existsSync(join(folder, 'pileus.json')))
      await runOk(launcher, ['down', '--data', folder]);
  fs.rmSync(scratch, { recursive: true, force: true });
});

test('resets a lost administrator password', async () => {
  const said = await type('users.md', 'user password admin', 'a new one 1\n');
  expect(said).toContain('admin has a new password');
  expect((await infoOf(join(srv, 'pileus'))).admin.password).toBe('a new one 1');
  await expectData(join(srv, 'pileus'));
});

test('restores a backup on a new machine with the old disks', async () => {
  await type('backup.md', 'create /mnt/usb', 'pass phrase\n');
  await type('backup.md', 'down --data /srv/pileus');
  const [old, folder] = [at('broken'), join(srv, 'pileus')];
  fs.renameSync(folder, old);
  fs.mkdirSync(folder);
  fs.renameSync(join(old, 'devices'), join(folder, 'devices'));
  await type('backup.md', 'restore /mnt/usb', 'pass phrase\n');
  expect(await type('backup.md', 'status --data /srv/pileus')).toContain('\nhealthy');
  await type('backup.md', 'review list --data');
  await runOk(launcher, ['backup', 'take-over', '--data', folder]);
  await expectData(folder);
});

test('backs up nightly to a bucket of another cloud', async ({ onTestFinished }) => {
  const offsite = await TestCloud.start('offsite', settings, ['--only', 'storage']);
  onTestFinished(() => offsite.remove());
  const folder = offsite.data;
  fs.writeFileSync(at('passphrase'), 'pass phrase\n');
  await expect(type('backup.md', 's3://backups')).rejects.toThrow('own S3 endpoint');
  for (const _ of ['this week', 'the next'])
    await type('backup.md', 's3://backups', '', join(folder, 'openrc'));
  const listed = await request(folder, 'GET', '/backups');
  expect(await listed.text()).toMatch(/^pileus-\w{3}\.\d+\n$/);
});

test('splits and merges the shards of a container', async () => {
  expect(await type('object-storage.md', 'bucket split')).toContain('16 shards');
  expect(await type('object-storage.md', 'bucket show')).toMatch(/^objects +1$.*16 shards/ms);
  await type('object-storage.md', 'bucket merge');
  await expectData(join(srv, 'pileus'));
});

test('starts and removes a second cloud with its own folder and ports', async () => {
  await type('install.md', 'mv /srv/pileus');
  await type('install.md', '--port-base 9080');
  const moved = join(data, 'pileus');
  const info = await infoOf(moved);
  expect(new URL(info.endpoints.swift).port).toBe(`${bases.get('9080')}`);
  await expectData(moved);

  await type('install.md', '--port-base 9180');
  expect((await request(join(srv, 'second'), 'GET', '/kept')).status).toBe(404);
  await type('install.md', 'rm -r /srv/second');
  expect(fs.readdirSync(srv)).toEqual([]);
  await expectData(moved);

  await type('install.md', 'ssh other');
  fs.renameSync(moved, at('left behind'));
  await expectData(join(other, 'pileus'));
});

test('serves a certificate from another CA', async () => {
  const folder = join(other, 'pileus');
  const parts = { clock: systemClock, random: systemRandom };
  const authority = await createCa({ cluster: 'somebody else', ...parts });
  const [cert, key] = [at('cert.pem'), at('cert.key')];
  const issued = await issueCertificate({ authority, name: 'x', hosts: ['localhost'], ...parts });
  fs.writeFileSync(cert, issued.certificate);
  fs.writeFileSync(key, issued.key);
  const page = fs.readFileSync(join(root, 'docs/operator/tls.md'), 'utf8');
  const own = /```yaml\n([^`]*certificateFile: [^`]*)```/.exec(page)?.[1] ?? '';
  const here = own
    .replace(/publicHost: .*/, 'publicHost: localhost')
    .replace(/certificateFile: .*/, `certificateFile: ${cert}`)
    .replace(/keyFile: .*/, `keyFile: ${key}`);
  fs.writeFileSync(join(folder, 'settings.yaml'), settings + here);
  await runOk(launcher, ['down', '--data', folder]);
  await runOk(launcher, ['up', '--data', folder, '--host', 'localhost']);
  const { endpoints } = await infoOf(folder);
  const trusted = at('authority.pem');
  fs.writeFileSync(trusted, authority.certificate);
  const asked = ['--silent', '--fail', '--cacert', trusted, `${endpoints.identity}`];
  expect(await runOk('curl', asked)).toContain('"version"');
});
