/** `pileus volume` on a machine that has only a member's `openrc`. The tests run in order. */
// @covers cli/commands/volume common/volume-client
// @needs root images mounts
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { launcher, run, runOk, TestCloud } from '../support/cloud.ts';

let cloud: TestCloud;
const at = (name: string) => join(cloud.data, '..', name);
/** Another test's new namespace would copy the machine's mounts, and keep them in use. */
const namespace = spawn('unshare', ['--mount', 'sh', '-c', 'echo; exec cat']);

function attempt(...args: string[]) {
  const entry = ['--mount', `--target=${namespace.pid}`, `--wdns=${at('host')}`];
  const script = '. ../openrc; exec "$0" volume "$@"';
  return run('nsenter', [...entry, 'sh', '-c', script, launcher, ...args]);
}

async function volume(...args: string[]) {
  const { code, stdout, stderr } = await attempt(...args);
  expect(code, stderr).toBe(0);
  return args.includes('--json') ? JSON.parse(stdout) : stdout;
}

async function refusal(...args: string[]): Promise<string> {
  const { code, stderr } = await attempt(...args);
  expect(code).toBeGreaterThan(0);
  return stderr;
}

const io = (uri: string, command: string) => runOk('qemu-io', ['-f', 'raw', '-c', command, uri]);

beforeAll(async () => {
  await once(namespace.stdout, 'readable');
  const settings = '{ cloud: { partPower: 4 }, proxy: { httpWorkers: 0, httpWorkersMin: 0 } }';
  cloud = await TestCloud.start('remote-volumes', settings, ['--only', 'storage']);
  await cloud.pileus(['user', 'create', 'kvm', '--project', 'shop', '--openrc', at('openrc')]);
  fs.mkdirSync(at('host'));
});
afterAll(async () => {
  namespace.stdin.end();
  await cloud.remove();
});

test('a disk file becomes a volume, whose exported clones have its content', async () => {
  const disk = at('host/disk.qcow2');
  await runOk('qemu-img', ['create', '-f', 'qcow2', disk, '64M']);
  await runOk('qemu-io', ['-c', 'write -P 7 5M 64k', disk]);
  const base = await volume('create', 'base', '--from', disk, '--json');
  expect(base).toMatchObject({ name: 'base', project: 'shop', state: 'available' });
  const clones = await volume('clone', 'base', 'web', '--count', '2', '--export', '--json');
  expect(clones).toMatchObject([{ name: 'web-1' }, { name: 'web-2' }]);
  for (const { nbd } of clones) await io(nbd, 'read -P 7 5M 64k');
  await runOk('qemu-img', ['create', '-f', 'qcow2', '-F', 'qcow2', '-b', disk, `${disk}.top`]);
  expect(await refusal('create', 'top', '--from', `${disk}.top`)).toContain('backing file');
});

test('several volumes get a snapshot together, and return to it', async () => {
  const taken = await volume('snapshot', 'web-1', 'web-2', '--name', 'before', '--json');
  expect(taken).toMatchObject([{ state: 'available' }, { name: 'before', state: 'available' }]);
  const { uri } = await volume('export', 'web-2', '--json');
  await io(uri, 'write -P 9 5M 64k');
  const { undo } = await volume('revert', 'web-2', '--snapshot', 'before', '--json');
  await io(uri, 'read -P 7 5M 64k');
  await volume('revert', 'web-2', '--snapshot', undo.snapshot);
  await io(uri, 'read -P 9 5M 64k');
  await volume('snapshot-delete', 'web-2', undo.snapshot);
  expect(await volume('snapshots', 'web-2')).not.toContain(undo.snapshot);
});

test("the operator's command takes snapshots together, and clones into a project", async () => {
  const taken = await cloud.pileus(['volume', 'snapshot', 'shop:web-1', 'shop:base', '--json']);
  expect(JSON.parse(taken)).toMatchObject([{ state: 'available' }, { state: 'available' }]);
  await cloud.pileus(['volume', 'clone', 'shop:base', 'copy', '--project', 'shop']);
  expect(await volume('extend', 'copy', '2GiB', '--json')).toMatchObject({ size: 2 ** 31 });
});

test('a mount takes its volume, and shows as its holder', async () => {
  await volume('create', 'files', '--size', '1GiB');
  await volume('mount', 'files', at('mounted'));
  try {
    const holders = [{ kind: 'taken', host: hostname(), connected: true }];
    expect(await volume('list', '--json')).toContainEqual(
      expect.objectContaining({
        name: 'files',
        holders: holders.map((one) => expect.objectContaining(one)),
      }),
    );
    expect(await volume('release', 'files')).toContain('Still connected');
  } finally {
    await volume('unmount', at('mounted'));
  }
  expect(await volume('attachments', 'files', '--json')).toEqual([]);
  await volume('delete', 'files', '--now');
});

test("it has the credential's rights and quotas, and no others", async () => {
  const created = await cloud.pileus(['volume', 'create', 'own', '--size', '1GiB', '--json']);
  expect(await refusal('export', JSON.parse(created).id)).toContain('shop has no volume');
  expect(await refusal('create', 'huge', '--size', '2TiB')).toMatch(/quota/i);
  expect(await refusal('set', 'base', '--unlimited')).toContain('--unlimited needs');
  expect(await refusal('create', 'bad', '--size', '1GiB', '--snapshots', 'often')).toContain(
    'often',
  );
  expect(await refusal('list', '--data', 'mistyped')).toContain('No cloud runs');
  await refusal('delete', 'web-1', '--cascade');
  await volume('detach', 'web-1', 'nbd');
  const kept = await volume('delete', 'web-1', '--cascade', '--json');
  expect(await volume('list', '--deleted', '--json')).toEqual([kept]);
  expect(await volume('undelete', 'web-1', '--json')).toMatchObject({ state: 'available' });
  await volume('delete', 'web-1', '--cascade');
  await volume('create', 'web-1', '--size', '1GiB');
  await volume('delete', 'web-1', '--now');
  const { id: successor } = await volume('create', 'web-1', '--size', '1GiB', '--json');
  const { name } = await volume('undelete', 'web-1', '--json');
  expect(await volume('show', 'web-1', '--json')).toMatchObject({ id: successor });
  expect(await volume('show', name, '--json')).toMatchObject({ id: kept.id });
  for (const one of ['web-1', name]) await volume('delete', one, '--cascade', '--now');
  await refusal('undelete', 'web-1');
  const listed = await volume('list', '--json');
  expect(listed).toMatchObject([{ name: 'base' }, { name: 'copy' }, { name: 'web-2' }]);
});
