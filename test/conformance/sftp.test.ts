/** The SFTP guide, real clients, and the commands and the dashboard's page for SSH keys. */
// @covers proxy/sftp cli/commands/users/ssh-key.ts cli/commands/settings/sftp.ts
// @needs openssh-client rclone python3-paramiko jq chromium
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { run, runOk, TestCloud } from '../support/cloud.ts';
import { copyBothWays, sftpClients, sshOptions } from '../support/sftp-clients.ts';
import { digestTree, writeTree } from '../support/tree.ts';
import { DashboardUser } from './dashboard/dashboard-user.ts';
import { followSftpGuide } from './guides/sftp-guide.ts';

let cloud: TestCloud;
let site: Awaited<ReturnType<typeof followSftpGuide>>;
const at = (name: string) => join(site.cwd, name);

beforeAll(async () => {
  cloud = await TestCloud.start('sftp', '', ['--only', 'storage']);
  site = await followSftpGuide(cloud);
  writeTree(at('source'), 40, 1);
  fs.mkdirSync(at('source/empty folder'));
}, 300_000);
afterAll(() => cloud?.remove());

const sftp = (input: string, user = site.login, ...more: string[]) =>
  run('sftp', [...more, ...sshOptions(site), '-b', '-', `${user}@127.0.0.1`], {
    cwd: site.cwd,
    input,
  });

test('the partner of the guide uploads a file, and sees only one bucket', async () => {
  expect(site.login).toMatch(/^AIDA/);
  expect(site.printed).toMatch(/^-rw.* 8 .* order\.txt$/m);
  expect(await cloud.pileus(['status'])).toContain(`SFTP       sftp://127.0.0.1:${site.port}`);
  await cloud.pileus(['bucket', 'create', 'private']);
  const { stdout, stderr } = await sftp(
    'ls -1\n-put order.txt private/\n-reput known_hosts inbox/order.txt',
  );
  expect(stdout).toMatch(/ls -1\ninbox\nsftp>/);
  expect(stderr).toMatch(/Permission denied.*cannot be changed in place/s);
});

test.each(sftpClients)('%s copies a tree with awkward names both ways', async (client) => {
  fs.rmSync(at('copy'), { recursive: true, force: true });
  await copyBothWays(site, client);
  expect(digestTree(at('copy'))).toEqual(digestTree(at('source')));
  expect(fs.readdirSync(at('copy/empty folder'))).toEqual([]);
});

test('scp replaces a file by a shorter one', async () => {
  for (const name of ['known_hosts', 'order.txt'])
    await runOk(
      'scp',
      [...sshOptions(site), '-s', name, `${site.login}@127.0.0.1:inbox/file`],
      site,
    );
  await sftp('get inbox/file');
  expect(fs.readFileSync(at('file'), 'utf8')).toBe('order 1\n');
});

test('a key that is added in the dashboard logs in until a command suspends it', async () => {
  await runOk('ssh-keygen', ['-q', '-t', 'rsa', '-b', '2048', '-N', '', '-f', 'own'], site);
  const [, fingerprint = ''] = (await runOk('ssh-keygen', ['-lf', 'own.pub'], site)).split(' ');
  const person = await DashboardUser.before(cloud);
  onTestFinished(() => person.close());
  await person.logIn();
  await person.show('access/sftp');
  await person.link('Add SSH key').first().click();
  await person.submit({ 'Public key': fs.readFileSync(at('own.pub'), 'utf8') });
  await person.row(fingerprint).waitFor();
  const [, login = ''] =
    /^Login name: (\w+)$/m.exec(await cloud.pileus(['user', 'ssh-key', 'list', 'admin'])) ?? [];
  await person.page.getByText(`sftp://${login}@`).waitFor();
  const logsIn = async () => (await sftp('ls private', login, '-i', 'own')).code === 0;
  expect(await logsIn()).toBe(true);
  const add = (user: string) => cloud.pileus(['user', 'ssh-key', 'add', user, at('own.pub')]);
  await expect(add('admin')).rejects.toThrow('admin has the key');
  await add('partner');
  await cloud.pileus(['user', 'ssh-key', 'suspend', 'admin', fingerprint]);
  expect(await cloud.pileus(['user', 'ssh-key', 'list', 'partner'])).not.toContain('suspended');
  expect(await logsIn()).toBe(false);
  expect(await cloud.pileus(['user', 'ssh-key', 'list', 'admin'])).toContain(fingerprint);
  await cloud.pileus(['user', 'ssh-key', 'delete', 'admin', fingerprint]);
  expect(await cloud.pileus(['user', 'ssh-key', 'list', 'admin'])).not.toContain(fingerprint);
});
