/** Shares on one machine, with Samba's and libnfs's clients. */
// @needs root shares smbclient libnfs-utils
// @covers shares core/volume/shares

import { spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import { fetch } from '#common/testing/http';
import { until } from '#common/testing/until';
import { scriptOf } from '../conformance/guides/guide-script.ts';
import { freePortBase, launcher, run, runOk, TestCloud } from '../support/cloud.ts';
import { CsiDriver } from '../support/csi-driver.ts';

let cloud: TestCloud;
let smbPort: number;
let cwd: string;
const logins = { admin: '', ann: '', reader: '', stranger: '' };
const json = async (line: string) => JSON.parse(await cloud.pileus([...line.split(' '), '--json']));
const optionsOf = (login: string) => ['-p', String(smbPort), '-U', login];
const smb = async (login: string, commands: string, share = 'docs') => {
  const args = [`//127.0.0.1/${share}`, ...optionsOf(login), '-c', commands];
  const { stdout, stderr } = await run('smbclient', args, { cwd });
  return stdout + stderr;
};
const nfs = (program: string, port: number, path: string) =>
  run(program, [`nfs://127.0.0.1/${path}?version=4&nfsport=${port}`]);
const sees = (ask: () => Promise<string>, text: string) =>
  until(ask, (said) => said.includes(text), { timeoutMs: 90_000 });
const mounts = (id: string) =>
  fs
    .readFileSync('/proc/mounts', 'utf8')
    .split('\n')
    .filter((line) => line.includes(id));
let docs: { id: string; nfs: { port: number } };

beforeAll(async () => {
  smbPort = await freePortBase();
  const settings = `cloud: { partPower: 4 }\nshares: { smbPort: ${smbPort}, nfsPort: ${smbPort + 1} }`;
  cloud = await TestCloud.start('shares', settings, ['--only', 'storage']);
  cwd = dirname(cloud.data);
  fs.symlinkSync(launcher, join(cwd, 'pileus'));
  for (const text of ['old', 'new']) fs.writeFileSync(join(cwd, text), `${text} text`);
  logins.admin = `${cloud.info.s3.access_key}%${cloud.info.s3.secret_key}`;
  const users = { ann: 'office', reader: 'office --role reader', stranger: 'elsewhere' };
  for (const [name, project] of Object.entries(users)) {
    const { s3 } = await json(`user create ${name} --s3 --project ${project}`);
    Object.assign(logins, { [name]: `${s3.access_key}%${s3.secret_key}` });
  }
});
afterAll(() => cloud.remove());

test('the guide works as printed', async () => {
  expect(fs.existsSync(join(cloud.data, 'log', 'smb.log'))).toBe(false);
  const script = `. data/openrc; smbclient() { command smbclient -p ${smbPort} "$@"; }
    ${scriptOf('user/shares.md')}`;
  const printed = await runOk('bash', ['-ec', script], { cwd });
  for (const text of [/plan.txt +A +12 /, /size +20 GiB/, 'mount -t nfs4', 'Deleted the share'])
    expect(printed).toMatch(text);
  const id = /volume undelete (\S+)/.exec(printed)?.[1] ?? '';
  expect(mounts(id)).toEqual([]);
  await cloud.pileus(['volume', 'undelete', id]);
  const listing = await sees(() => smb(logins.admin, 'ls', 'team'), 'plan.txt');
  const gib = Math.round(Number(/(\d+) blocks of size 1024/.exec(listing)?.[1]) / 2 ** 20);
  // The kernel grows a mounted ext4 only for a process with CAP_SYS_RESOURCE.
  const capabilities = /CapEff:\s+(\w+)/.exec(fs.readFileSync('/proc/self/status', 'utf8'))?.[1];
  const mayGrow = (BigInt(`0x${capabilities}`) & (1n << 24n)) !== 0n;
  expect([gib, printed.includes('has not grown')]).toEqual(mayGrow ? [20, false] : [10, true]);
});

test("SMB admits only the keys of a share's project, by their roles", async () => {
  docs = await json('share create docs --size 1GiB --project office --encrypt --nfs 127.0.0.0/8');
  expect(await smb(logins.ann, 'put old a; ls a')).toMatch(/a +A +8 /);
  expect(await smb(logins.reader, 'get a -')).toContain('old text');
  expect(await smb(logins.reader, 'put new a')).toContain('ACCESS_DENIED');
  for (const login of [logins.stranger, logins.admin, '%', 'guest%', `${logins.ann}x`])
    expect(await smb(login, 'ls'), login).toMatch(/ACCESS_DENIED|LOGON_FAILURE/);
  const listed = await runOk('smbclient', ['-gL', '127.0.0.1', ...optionsOf(logins.ann)]);
  expect(listed.match(/^Disk\|\w+/gm)).toEqual(['Disk|docs']);
});

test('keys of two projects that differ only in case both log in', async () => {
  fs.writeFileSync(join(cwd, 'secret'), 'a-long-secret');
  const userOf = (project: string, key: string) =>
    `{ roles: { ${project}: member }, keys: { ${key}: { secretFile: secret } } }`;
  const file = `users: { low: ${userOf('admin', 'backup')}, up: ${userOf('office', 'BACKUP')} }`;
  fs.writeFileSync(join(cwd, 'keys.yaml'), file);
  await cloud.pileus(['apply', join(cwd, 'keys.yaml')]);
  const { project_id: project } = await json('share show docs');
  await sees(() => smb(`BACKUP~${project}%a-long-secret`, 'get a -'), 'old text');
  await sees(() => smb('backup%a-long-secret', 'ls', 'team'), 'plan.txt');
});

test('a link leads out of no share, and a daemon of NFS sees no other', async () => {
  const [folder, other] = [docs, await json('share show team')].map(
    ({ id }) => `${mounts(`${id}/volume ext4`)[0]?.split(' ')[1]}/files`,
  );
  const inSandbox = other?.replace(/.*served/, '/shares');
  await runOk('ln', ['-s', `${inSandbox}/plan.txt`, `${folder}/link`]);
  await runOk('ln', ['-s', '/etc', `${folder}/etc`]);
  for (const path of ['link', 'etc/smbpasswd'])
    expect(await smb(logins.ann, `get ${path} -`)).toMatch(/^NT_STATUS_/);
  expect(mounts(`${docs.id}/volume ext4`)[0]).toMatch(/nosuid,nodev.*nosymfollow/);
  const state = `${folder?.replace('served', 'state')}/../../nfs/info`;
  const pid = JSON.parse(fs.readFileSync(join(state), 'utf8'))['child-pid'];
  const seen = fs.readFileSync(`/proc/${pid}/mounts`, 'utf8').match(/^\/dev\/loop\d+ \S+/gm);
  expect(seen?.map((line) => line.split(' ')[1])).toEqual(['/shares/volume']);
});

test('a snapshot has unsynced changes, and is read-only in both protocols', async () => {
  const snapshot = await json('volume snapshot office:docs');
  const [version = ''] =
    /@GMT\S+/.exec(await sees(() => smb(logins.ann, 'allinfo a'), '@GMT')) ?? [];
  await smb(logins.ann, 'put new a');
  expect(await smb(logins.ann, `get ${version}/a -`)).toContain('old text');
  expect(await smb(logins.ann, `put new ${version}/a`)).toContain('WRITE_PROTECTED');
  const read = async (path: string) => (await nfs('nfs-cat', docs.nfs.port, path)).stdout;
  await sees(() => read(`snapshots/${version.slice('@GMT-'.length)}/a`), 'old text');
  expect(await read('docs/a')).toBe('new text');
  await cloud.pileus(['volume', 'snapshot-delete', docs.id, snapshot.id]);
  await until(
    () => mounts(`${docs.id}/snapshots`),
    (left) => left.length === 0,
  );
});

test('NFS admits only the listed networks', async () => {
  await json('share set docs --nfs 192.0.2.0/24');
  expect((await nfs('nfs-ls', docs.nfs.port, 'docs')).stdout).not.toMatch(/ a$/m);
  await json('share set docs --nfs ::1,fd00::/64,0.0.0.0/0');
  expect((await nfs('nfs-ls', docs.nfs.port, 'docs')).stdout).toMatch(/ a$/m);
});

test('only NFS makes each new file wait, and a failed file system is repaired', async () => {
  const { id } = await json('share show team');
  const mounted = () => mounts(`${id}/volume ext4`)[0] ?? '';
  const device = () => basename(mounted().split(' ')[0] ?? '');
  const flushesOf = async (commands: string) => {
    const count = () =>
      Number(fs.readFileSync(`/sys/block/${device()}/stat`, 'utf8').trim().split(/ +/)[15]);
    const before = count();
    const all = Array.from({ length: 20 }, (_, at) => commands.replaceAll('#', `${at}`));
    expect(await smb(logins.admin, all.join(';'), 'team')).not.toContain('NT_STATUS');
    return count() - before;
  };
  expect(mounted()).toContain('dirsync');
  await json('share set team --nfs none');
  expect(await flushesOf('put old f#')).toBeLessThan(20);
  for (const commands of ['rename f# g#', 'del g#'])
    expect(await flushesOf(commands), commands).toBeGreaterThanOrEqual(20);
  await smb(logins.admin, 'put old unsynced', 'team');
  await json('share set team --nfs 127.0.0.1');
  expect(mounted()).toContain('dirsync');
  expect(await smb(logins.admin, 'get unsynced -', 'team')).toContain('old text');

  fs.writeFileSync(`/sys/fs/ext4/${device()}/trigger_fs_error`, 'test');
  await sees(() => smb(logins.admin, 'put new repaired', 'team'), 'putting file');
  await expect(cloud.pileus(['volume', 'detach', id, id])).rejects.toThrow('holds the share');
});

test('an open session ends with its key, user or role, and others stay', async () => {
  const open = async (login: string) => {
    const client = spawn('stdbuf', ['-oL', 'smbclient', '//127.0.0.1/docs', ...optionsOf(login)]);
    let said = '';
    client.stdin.on('error', (error) => (said += `NT_STATUS_ ${error.message}`));
    for (const stream of [client.stdout, client.stderr])
      stream.on('data', (text) => (said += text));
    const list = async () => {
      said = '';
      if (client.exitCode !== null) return 'NT_STATUS_';
      client.stdin.write('ls a\n');
      return await until(
        () => said,
        (text) => /blocks of|NT_STATUS_/.test(text),
      );
    };
    expect(await list()).toContain('blocks of');
    return { list, [Symbol.dispose]: () => void client.kill() };
  };
  const [key] = logins.ann.split('%');
  using bystander = await open(logins.reader);
  for (const [end, resume] of [
    [`key suspend ${key}`, `key resume ${key}`],
    ['disable ann', 'enable ann'],
    ['role ann reader --project office', 'role ann member --project office'],
    ['delete ann', undefined],
  ] as const) {
    using session = await open(logins.ann);
    await cloud.pileus(`user ${end}`.split(' '));
    await sees(session.list, 'NT_STATUS_');
    expect(await smb(logins.ann, 'put old b')).toMatch(/ACCESS_DENIED|LOGON_FAILURE/);
    if (resume === undefined) break;
    await cloud.pileus(`user ${resume}`.split(' '));
    await sees(() => smb(logins.ann, 'put old b'), 'putting file');
  }
  expect(await bystander.list()).toContain('blocks of');
});

test('a disabled project reaches no share, and loses no unsynced file', async () => {
  const { endpoints, admin } = cloud.info;
  const { project_id: project } = await json('share show docs');
  const { s3 } = await json('user create bob --s3 --project office');
  const bob = `${s3.access_key}%${s3.secret_key}`;
  const enable = async (enabled: boolean) => {
    const login = await fetch(endpoints.swift_auth_v1, {
      headers: { 'x-auth-user': 'admin:admin', 'x-auth-key': admin.password },
    });
    const token = String(login.headers.get('x-auth-token'));
    const answer = await fetch(`${endpoints.identity}/projects/${project}`, {
      method: 'PATCH',
      headers: { 'x-auth-token': token, 'content-type': 'application/json' },
      body: JSON.stringify({ project: { enabled } }),
    });
    expect(answer.status).toBe(200);
  };
  await sees(() => smb(bob, 'put new cached'), 'putting file');
  await enable(false);
  await sees(() => smb(bob, 'ls'), 'NT_STATUS_LOGON_FAILURE');
  await until(async () => (await nfs('nfs-ls', docs.nfs.port, 'docs')).code !== 0);
  // This mounts the share again, for which it must store its cache and connect.
  expect(await json('share set docs --nfs none')).toMatchObject({ status: 'available' });
  await enable(true);
  await sees(() => smb(bob, 'get cached -'), 'new text');
});

test("the tenants' file creates and changes a share, and an export describes it", async () => {
  const apply = (fields: string) => {
    fs.writeFileSync(
      join(cwd, 'tenants.yaml'),
      `projects: { lab: { shares: { data: { ${fields} } } } }`,
    );
    return cloud.pileus(['apply', join(cwd, 'tenants.yaml')]);
  };
  await apply('size: 1GiB, nfs: [10.0.0.1, 10.1.0.0/16]');
  await apply('smb: off, nfs: [10.1.0.0/16, 127.0.0.1]');
  const { lab } = parse(await cloud.pileus(['export'])).projects;
  expect(lab.volumes).toBeUndefined();
  expect(lab.shares).toEqual({
    data: { size: '1GiB', smb: false, nfs: ['10.1.0.0/16', '127.0.0.1/32'] },
  });
  await cloud.pileus(['share', 'delete', 'data']);
});

test('the CSI driver answers ReadWriteMany with a share', async () => {
  const driver = new CsiDriver({
    folder: join(cwd, 'csi'),
    openrc: join(cloud.data, 'openrc'),
    options: ['--node', 'one'],
    repeats: true,
  });
  await using stop = new AsyncDisposableStack();
  stop.defer(() => driver.kill());
  await driver.start();
  const volumeCapability = { mount: {}, accessMode: { mode: 'MULTI_NODE_MULTI_WRITER' } };
  const claim = { volumeCapabilities: [volumeCapability], parameters: { networks: '127.0.0.0/8' } };
  await expect(driver.createVolume('pvc-1', { ...claim, parameters: {} })).rejects.toMatchObject({
    details: expect.stringContaining('parameter networks'),
  });
  const volumeId = await driver.createVolume('pvc-1', claim);
  expect(await driver.createVolume('pvc-1', claim)).toBe(volumeId);
  const onNode = { volumeId, volumeCapability, ...(await driver.call('NodeGetInfo')) };
  const { publishContext } = await driver.call('ControllerPublishVolume', onNode);
  await driver.call('NodeStageVolume', { ...onNode, ...driver.pathsOf(volumeId), publishContext });
  expect((await nfs('nfs-ls', publishContext.port, publishContext.share)).code).toBe(0);
  const capacityRange = { requiredBytes: 2 ** 31 };
  expect(await driver.call('ControllerExpandVolume', { volumeId, capacityRange })).toEqual({
    capacityBytes: 2 ** 31,
    nodeExpansionRequired: false,
  });
  await driver.call('ControllerUnpublishVolume', onNode);
  for (const _ of [1, 2]) await driver.call('DeleteVolume', { volumeId });
  expect(mounts(volumeId)).toEqual([]);
});

test('a clone of a share is an ordinary volume, and has unsynced changes', async () => {
  await smb(logins.admin, 'put new cloned', 'team');
  await Promise.all(['clone team copy', 'snapshot team'].map((one) => json(`volume ${one}`)));
  const folder = join(cwd, 'copy');
  // Other tests' mount namespaces must not keep it in use.
  const script = `./pileus volume mount copy ${folder}; cat copy/files/{plan.txt,cloned}; ./pileus volume unmount ${folder}`;
  expect(await runOk('unshare', ['--mount', 'bash', '-ec', script], { cwd })).toContain(
    'First draft\nnew text',
  );
});

test('the shares return after a crash with unsynced data, and leave nothing at a stop', async () => {
  await smb(logins.admin, 'put new late', 'team');
  cloud.killNine();
  await cloud.restart();
  await sees(() => smb(logins.admin, 'get late -', 'team'), 'new text');
  await sees(() => cloud.pileus(['status']), '2 of 2 shares are served');
  const folder = mounts(docs.id)[0]?.match(/\/run\/pileus-shares\/\w+/)?.[0] ?? '/';
  await cloud.down();
  expect([mounts(folder), fs.existsSync(folder)]).toEqual([[], false]);
});
