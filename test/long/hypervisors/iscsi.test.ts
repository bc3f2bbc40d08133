/** Volumes over iSCSI, with libiscsi and QEMU as initiators. */
// @covers iscsi
// @needs root qemu-utils guest libiscsi-bin qemu-block-extra

import { spawn } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { until } from '#common/testing/until';
import { CredentialMaker, password } from '../../end-to-end/credential-kinds.ts';
import { root, run, runOk, TestCloud } from '../../support/cloud.ts';
import { canRead, exportTarget, io } from '../../support/initiator.ts';
import { ProjectClient } from '../../support/project-client.ts';

let cloud: TestCloud;
let uri: string;
const slowly = { timeoutMs: 60_000 };

const logsIn = async (target: string): Promise<boolean> =>
  (await run('iscsi-inq', [target])).code === 0;

/** A program that runs until the end of the test. */
function background(program: string, args: readonly string[]) {
  const child = spawn(program, args);
  onTestFinished(() => void child.kill('SIGKILL'));
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (chunk) => (output += chunk));
  return { type: (line: string) => child.stdin.write(`${line}\n`), output: () => output };
}

beforeAll(async () => {
  cloud = await TestCloud.start('iscsi', 'cloud: { partPower: 6 }', ['--only', 'storage']);
  await cloud.pileus(['volume', 'create', '--name', 'disk', '--size', '64MiB']);
  uri = await exportTarget(cloud, 'disk');
});
afterAll(() => cloud.remove());

/** The suites of what the disk declares. Those of other commands only find them missing. */
const suites = [
  ...['Read', 'Write', 'Verify', 'WriteVerify'].flatMap((name) =>
    [10, 12, 16].map((bytes) => `${name}${bytes}`),
  ),
  ...['Read6', 'ReadCapacity10', 'ReadCapacity16', 'Inquiry', 'Mandatory', 'ModeSense6'],
  ...['TestUnitReady', 'StartStopUnit', 'Unmap', 'WriteSame10', 'WriteSame16', 'CompareAndWrite'],
  // UnmapSingle of libiscsi 1.19 asks for the status of block 9, and expects that of block 8.
  ...['GetLBAStatus.Simple', 'GetLBAStatus.BeyondEol'],
  // The other tests of RESERVE and the command window mostly sleep.
  ...['Reserve6.Simple', 'Reserve6.2Initiators', 'Reserve6.Logout'],
  ...['PrinReadKeys', 'PrinServiceactionRange', 'PrinReportCapabilities'],
  ...['ProutRegister', 'ProutReserve', 'ProutClear', 'ProutPreempt'],
  ...['iSCSIdatasn', 'iSCSIResiduals', 'iSCSITMF', 'MultipathIO'],
];

test.each(suites)('iscsi-test-cu passes %s', async (suite) => {
  const output = await runOk('iscsi-test-cu', ['--dataloss', `--test=ALL.${suite}`, uri, uri]);
  expect(output).toMatch(/ tests +([1-9]\d*) +\1 +\1 +0 /);
  expect(output).not.toMatch(/fully provisioned|(?<!REPORT_SUPPORTED_OPCODES) is not implemented/);
});

test('discovery reports the portal that the initiator connected to', async () => {
  const { host, pathname } = new URL(uri);
  expect(await runOk('iscsi-ls', [`iscsi://${host}`])).toContain(
    `Target:${pathname.split('/')[1]} Portal:${host},1`,
  );
});

test('each target needs its own CHAP credentials, and a read-only one takes no writes', async () => {
  const readOnly = await exportTarget(cloud, 'disk', '--read-only');
  const [, address] = uri.split('@');
  const refused = [
    `iscsi://${address}`,
    uri.replace('%', '%x'),
    `${readOnly.split('@')[0]}@${address}`,
  ];
  expect(await Promise.all([readOnly, ...refused].map(logsIn))).toEqual([
    true,
    false,
    false,
    false,
  ]);
  await expect(io(readOnly, 'write 0 4k')).rejects.toThrow('write protected');
});

test('a session continues through kills, restarts and an extension, and loses no write', async () => {
  const session = background('qemu-io', ['-f', 'raw', '-t', 'none', uri]);
  const faults = [
    () => undefined,
    () => cloud.killNine(),
    () => cloud.down(),
    async () => {
      await cloud.pileus(['volume', 'extend', 'disk', '128MiB']);
      await until(
        async () => expect(await runOk('iscsi-readcapacity16', ['-s', uri])).toContain(2 ** 27),
        slowly,
      );
    },
  ];
  for (const [at, fault] of faults.entries()) {
    await fault();
    session.type(`write -P 9 ${at}M 1M`);
    await cloud.restart();
    await until(
      async () => expect(await session.output()).toContain(`bytes at offset ${at * 2 ** 20}`),
      slowly,
    );
  }
  await until(
    async () => expect(await io(uri, 'read -P 9 0 4M')).toContain('read 4194304/'),
    slowly,
  );
});

test('Cinder gives an iSCSI connector a target, and fences it when the connection is terminated', async () => {
  const api = new ProjectClient(cloud);
  const { volume } = await api.call<{ volume: { id: string } }>('POST', '/volume/v3/volumes', {
    volume: { size: 1 },
  });
  const path = `/volume/v3/volumes/${volume.id}`;
  await until(async () =>
    expect(await api.call('GET', path)).toMatchObject({ volume: { status: 'available' } }),
  );
  type Answer = { connection_info: { driver_volume_type: string; data: Record<string, string> } };
  const act = async (name: string, more = {}) =>
    (
      await api.call<Answer>('POST', `${path}/action`, {
        [name]: { connector: { initiator: 'iqn.1998-01.com.vmware:one', ...more } },
      })
    ).connection_info;
  const { driver_volume_type, data } = await act('os-initialize_connection');
  expect([driver_volume_type, data.auth_method, data.uri]).toEqual([
    'iscsi',
    'CHAP',
    expect.stringMatching(/^nbd:/),
  ]);
  const target = `iscsi://${data.auth_username}%${data.auth_password}@${data.target_portal}/${data.target_iqn}/${data.target_lun}`;
  const session = background('qemu-io', ['-f', 'raw', target]);
  session.type('write -P 1 0 4k');
  await until(async () => expect(await session.output()).toContain('wrote 4096'));
  await act('os-terminate_connection');
  session.type('write -P 2 0 8k');
  await until(
    async () =>
      expect(await runOk('iscsi-ls', [`iscsi://${data.target_portal}`])).not.toContain(volume.id),
    slowly,
  );
  expect(await logsIn(target)).toBe(false);
  const next = await act('os-initialize_connection', { protocol: 'nbd' });
  expect(next.driver_volume_type).toBe('nbd');
  await io(String(next.data.uri), 'read -P 1 0 4k');
  expect(session.output()).not.toContain('wrote 8192');
});

test('a target stops while its holder is disabled, and returns with it', async () => {
  const create = ['user', 'create', 'ann', '--project', 'lab', '--password', password, '--json'];
  const { id: userId, project_id: projectId } = JSON.parse(await cloud.pileus(create));
  const maker = new CredentialMaker(cloud.info, { userId, projectId });
  const ann = await maker.logIn({ userId, projectId });
  const { volume, uri: target } = await maker.export(ann, { name: 'esx', protocol: 'iscsi' });
  expect(await canRead(target)).toBe(true);
  await cloud.pileus(['user', 'disable', 'ann']);
  await until(async () => !(await logsIn(target)), slowly);
  expect(await canRead(target)).toBe(false);
  await cloud.pileus(['user', 'enable', 'ann']);
  expect(await canRead(target)).toBe(true);
  await cloud.pileus(['volume', 'detach', volume, 'esx']);
});

test('a target of release 0.3, which only a file records, is served after the upgrade', async () => {
  const create = ['volume', 'create', '--name', 'old', '--size', '1MiB', '--json'];
  const { id } = JSON.parse(await cloud.pileus(create));
  await cloud.pileus(['volume', 'export', 'old']);
  await cloud.down();
  fs.mkdirSync(join(cloud.data, 'iscsi'));
  for (const name of ['nbd', 'gone']) fs.writeFileSync(join(cloud.data, `iscsi/${id}.${name}`), '');
  await cloud.restart();
  const discover = () => runOk('iscsi-ls', [`iscsi://${new URL(uri).host}`]);
  await until(async () => expect((await discover()).split(id)).toHaveLength(2));
  expect(fs.readdirSync(join(cloud.data, 'iscsi'))).toEqual([]);
});

test('QEMU boots from a target', async () => {
  const image = join(cloud.data, '../guest.qcow2');
  await runOk(join(root, 'tools/guest-image/build.sh'), [image]);
  await cloud.pileus(['volume', 'create', '--name', 'root', '--from', image]);
  const drive = `file=${await exportTarget(cloud, 'root')},format=raw,if=virtio`;
  const guest = background('qemu-system-x86_64', [
    ...'-nodefaults -display none -m 256 -machine q35 -serial stdio -drive'.split(' '),
    drive,
  ]);
  await until(async () => expect(await guest.output()).toContain('login:'), { timeoutMs: 400_000 });
});
