/** The CSI driver's calls against a real cloud, as a project's member. The tests run in order. */
// @covers csi
// @needs root csi
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { basename, join } from 'node:path';
import { status } from '@grpc/grpc-js';
import Type from 'typebox';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { until } from '#common/testing/until';
import { authOf } from '#common/volume-client/application-credentials';
import { dataFolder } from '#membership/folder/data-folder';
import { adminCredentials } from '../../cli/servers/credentials.ts';
import { Session } from '../../cli/servers/session.ts';
import { readOnlySourceOf } from '../../csi/node/targets.ts';
import { run, runOk, TestCloud } from '../support/cloud.ts';
import { asBlock, asFileSystem, CsiDriver } from '../support/csi-driver.ts';

const gib = 2 ** 30;
let cloud: TestCloud;
let a: CsiDriver;
let b: CsiDriver;
let volumeId: string;
let snapshotId: string;
const created: string[] = [];
/** Another test's new namespace would copy the machine's mounts, and keep them in use. */
const host = spawn('unshare', ['--mount', 'sh', '-c', 'mount --make-rshared /; echo; exec cat']);
const entry = ['--mount', `--target=${host.pid}`];
/** A driver's mounts reach the host only by propagation, as from its container. */
const contained = ['nsenter', ...entry, 'unshare', '--mount', '--propagation=unchanged'];
const seen = (...path: string[]) => join(`/proc/${host.pid}/root`, ...path);

beforeAll(async () => {
  await once(host.stdout, 'readable');
  const settings = '{ cloud: { partPower: 4 }, proxy: { httpWorkers: 0, httpWorkersMin: 0 } }';
  cloud = await TestCloud.start('csi', settings, ['--only', 'storage']);
  const openrc = join(cloud.data, '../openrc');
  await cloud.pileus(['user', 'create', 'k8s', '--project', 'k8s', '--openrc', openrc]);
  const on = (name: string) => ({
    folder: join(cloud.data, '..', name),
    options: ['--node', name],
    prefix: contained,
  });
  a = new CsiDriver({ ...on('a'), openrc });
  b = new CsiDriver({ ...on('b'), controller: a });
  await Promise.all([a.start(), b.start()]);
});

afterAll(async () => {
  try {
    for (const id of created) for (const driver of [a, b]) await driver.unmount(id);
  } finally {
    await Promise.all([a.kill(), b.kill()]);
    host.kill();
    await cloud.remove();
  }
});

async function publishedVolume(name: string, more: object = {}): Promise<string> {
  const id = await a.createVolume(name, more);
  created.push(id);
  await a.publish(id);
  return id;
}

const refusal = (code: status, words = '') => ({ code, details: expect.stringContaining(words) });
const write = (path: string, text: string) => fs.writeFileSync(path, text, { flush: true });
const asAdmin = async () => Session.open(await adminCredentials(dataFolder(cloud.data)));

test('a claim gets one volume, with the parameters of its class', async () => {
  const parameters = { encrypted: 'true', iops: '50000', snapshots: 'daily=2' };
  volumeId = await publishedVolume('data', { parameters });
  expect(await a.createVolume('data', { parameters })).toBe(volumeId);
  await expect(a.createVolume('data')).rejects.toMatchObject(refusal(status.ALREADY_EXISTS));
  const { encrypted } = await (await asAdmin()).get(
    `volumev3/volumes/${volumeId}`,
    'volume',
    Type.Any(),
  );
  expect(encrypted).toBe(true);
  await until(async () => (await a.call('ListSnapshots')).entries.length > 0);
});

test('a class that is wrong leaves no volume', async () => {
  for (const parameters of [{ snapshots: 'often' }, { type: 'none' }, { size: '1' }])
    await expect(a.createVolume('wrong', { parameters })).rejects.toMatchObject({
      details: expect.stringMatching(/often|none|unknown parameter size/),
    });
  await a.call('DeleteVolume', { volumeId: await a.createVolume('wrong') });
});

test('a mount outlasts its driver, and grows online', async () => {
  const path = await a.mount(volumeId, asFileSystem('xfs'));
  await a.kill();
  write(seen(path, 'file'), 'first');
  await a.start();
  expect(await a.mount(volumeId, asFileSystem('xfs'))).toBe(path);
  const capacityRange = { requiredBytes: 1.5 * gib };
  await a.call('ControllerExpandVolume', { volumeId, capacityRange });
  await a.call('NodeExpandVolume', { volumeId, path, capacityRange });
  const { usage, volumeCondition } = await a.call('NodeGetVolumeStats', { volumeId, path });
  expect(usage[0].total).toBeGreaterThan(1.8 * gib);
  expect(volumeCondition.abnormal).toBe(false);
});

test('a snapshot is restored into a larger volume, which a pod can mount read-only', async () => {
  const taken = await a.call('CreateSnapshot', { name: 'before', sourceVolumeId: volumeId });
  snapshotId = taken.snapshot.snapshotId;
  write(seen(a.pathsOf(volumeId).targetPath, 'file'), 'second');
  const id = await publishedVolume('restored', {
    volumeContentSource: { snapshot: { snapshotId } },
    capacityRange: { requiredBytes: 3 * gib },
  });
  const mount = { mountFlags: ['noexec', 'suid'] };
  const path = await a.mount(id, { mount, accessMode: { mode: 'SINGLE_NODE_READER_ONLY' } });
  const flags = await runOk('nsenter', [...entry, 'findmnt', '-no', 'VFS-OPTIONS', path]);
  expect(flags).toMatch(/^ro,nodev,noexec\b/);
  expect(fs.readFileSync(seen(path, 'file'), 'utf8')).toBe('first');
  expect(() => write(seen(path, 'file'), '')).toThrow(expect.objectContaining({ code: 'EROFS' }));
  const { blocks, bsize } = fs.statfsSync(seen(path));
  expect(blocks * bsize).toBeGreaterThan(2.8 * gib);
});

test('an ext4 with a recorded error is checked, and its pod starts whether or not it grows', async () => {
  const id = await publishedVolume('erred');
  const superblock = async () => {
    const device = await runOk('nsenter', [
      ...entry,
      'findmnt',
      '-no',
      'SOURCE',
      await a.mount(id),
    ]);
    return [basename(device.trim()), await runOk('dumpe2fs', ['-h', device.trim()])];
  };
  const [device, fresh] = await superblock();
  expect(fresh).not.toMatch(/orphan_file|metadata_csum_seed/);
  fs.writeFileSync(`/sys/fs/ext4/${device}/trigger_fs_error`, 'test');
  await a.unmount(id);
  await a.call('ControllerExpandVolume', {
    volumeId: id,
    capacityRange: { requiredBytes: 2 * gib },
  });
  expect((await superblock())[1]).toMatch(/^Filesystem state: +clean$/m);
  const path = a.pathsOf(id).targetPath;
  write(seen(path, 'file'), 'written');
  // The kernel grows ext4 only for a process with CAP_SYS_RESOURCE, which a container may lack.
  const { usage, volumeCondition } = await a.call('NodeGetVolumeStats', { volumeId: id, path });
  expect(volumeCondition.message).toMatch(
    usage[0].total > gib ? 'Connected' : 'could not be grown',
  );
  const options = await runOk('nsenter', [...entry, 'findmnt', '--mtab', '-no', 'OPTIONS', path]);
  expect(options).toContain('_netdev');
  await a.unmount(id);
  await a.call('ControllerUnpublishVolume', { volumeId: id });
  await a.call('DeleteVolume', { volumeId: id });
});

test('a read-only mount that was interrupted is repeated or undone', async () => {
  const id = await publishedVolume('half-bound');
  const volumeCapability = { ...asFileSystem(), accessMode: { mode: 'SINGLE_NODE_SINGLE_WRITER' } };
  const request = { volumeId: id, volumeCapability, readonly: true, ...a.pathsOf(id) };
  const { stagingTargetPath, targetPath: path } = request;
  const source = readOnlySourceOf(path);
  const interrupt = () =>
    runOk('nsenter', [...entry, 'mount', '--mkdir', '--bind', stagingTargetPath, source]);
  await a.call('NodeStageVolume', request);
  await interrupt();
  await a.call('NodeUnpublishVolume', { volumeId: id, path });
  expect(fs.existsSync(source)).toBe(false);
  await interrupt();
  await a.call('NodePublishVolume', request);
  expect(fs.existsSync(source)).toBe(false);
  expect(() => write(seen(path, 'file'), '')).toThrow(expect.objectContaining({ code: 'EROFS' }));
  await a.call('NodePublishVolume', request);
  await a.call('NodeUnpublishVolume', { volumeId: id, path });
  // The longest name, in a missing folder behind a symbolic link, by a detour.
  fs.symlinkSync('.', `${path}-link`);
  const targetPath = `${path}-none/../${basename(path)}-link/missing/${'n'.repeat(255)}`;
  await a.call('NodePublishVolume', { ...request, targetPath });
  await a.call('NodeUnpublishVolume', { volumeId: id, path: targetPath });
  expect(fs.readdirSync(`${path}-link/missing`)).toEqual([]);
  await a.mount(id, volumeCapability);
  await expect(a.call('NodePublishVolume', request)).rejects.toMatchObject(
    refusal(status.ALREADY_EXISTS, 'already mounted writable'),
  );
  await a.unmount(id);
  await a.call('ControllerUnpublishVolume', { volumeId: id });
  await a.call('DeleteVolume', { volumeId: id });
});

test('publishing on another node cuts off the first, and the volume can return', async () => {
  const path = a.pathsOf(volumeId).targetPath;
  await b.publish(volumeId);
  const moved = await b.mount(volumeId);
  const late = await run('dd', [
    'if=/dev/zero',
    `of=${seen(path, 'file')}`,
    'count=1',
    'conv=fsync',
  ]);
  expect(late.stderr).toContain('Input/output error');
  expect((await a.call('NodeGetVolumeStats', { volumeId, path })).volumeCondition).toMatchObject({
    abnormal: true,
  });
  expect(fs.readFileSync(seen(moved, 'file'), 'utf8')).toBe('second');
  write(seen(moved, 'file'), 'third');
  await a.publish(volumeId);
  await expect(a.mount(volumeId)).rejects.toMatchObject(
    refusal(status.FAILED_PRECONDITION, 'Delete its pod'),
  );
  await a.call('NodeUnpublishVolume', { volumeId, path });
  expect(fs.readFileSync(seen(await a.mount(volumeId), 'file'), 'utf8')).toBe('third');
});

test("a node's credential opens only its own volume, until that is unpublished", async () => {
  const id = await publishedVolume('own');
  const { identityUrl = '', id: login = '', secret = '' } = a.publishContexts.get(id) ?? {};
  const logIn = () => Session.open({ identityUrl, auth: authOf({ id: login, secret }) });
  const session = await logIn();
  await session.send('GET', `volumev3/volumes/${id}`);
  for (const path of [volumeId, `${volumeId}/exports`, `${id}/exports`, 'detail'])
    await expect(session.send('GET', `volumev3/volumes/${path}`)).rejects.toThrow(
      withCode('http-401'),
    );
  await expect(b.mount(id)).rejects.toMatchObject(
    refusal(status.FAILED_PRECONDITION, 'not published'),
  );
  await a.call('ControllerUnpublishVolume', { volumeId: id });
  await expect(logIn()).rejects.toThrow(withCode('login-failed'));
  await a.call('DeleteVolume', { volumeId: id });
});

/** It has the node's name and publication, and neither its state nor a login. */
async function twinOf(node: CsiDriver, volumeId: string, name: string): Promise<CsiDriver> {
  const ownState = 'mount -t tmpfs run /run; ln -s $(mktemp -dp /run) /run/pileus-csi; exec "$@"';
  const prefix = [
    'nsenter',
    ...entry,
    'unshare',
    '--mount',
    '--propagation=slave',
    'sh',
    '-ec',
    ownState,
    'sh',
  ];
  const twin = new CsiDriver({
    folder: join(cloud.data, '..', name),
    options: ['--node', 'a'],
    prefix,
  });
  twin.publishContexts.set(volumeId, node.publishContexts.get(volumeId) ?? {});
  await twin.start();
  return twin;
}

test('of two machines with one name and one publication, only the later can write', async () => {
  const id = await publishedVolume('twins');
  const [first, second] = await Promise.all([twinOf(a, id, 'first'), twinOf(a, id, 'second')]);
  try {
    const file = first.seen(await first.mount(id), 'file');
    await a.publish(id);
    write(file, 'after a repeated publication');
    const moved = second.seen(await second.mount(id), 'file');
    const late = await run('dd', ['if=/dev/zero', `of=${file}`, 'count=1', 'conv=fsync']);
    // ext4 turns read-only if a commit of its own has failed first.
    expect(late.stderr).toMatch(/Input\/output error|Read-only file system/);
    expect(fs.readFileSync(moved, 'utf8')).toBe('after a repeated publication');
  } finally {
    for (const twin of [first, second]) await twin.unmount(id).finally(() => twin.kill());
  }
  await a.call('ControllerUnpublishVolume', { volumeId: id });
  await a.call('DeleteVolume', { volumeId: id });
});

test('a volume for one pod is published again to that pod, and to no other', async () => {
  const id = await publishedVolume('single');
  const volumeCapability = { ...asFileSystem(), accessMode: { mode: 'SINGLE_NODE_SINGLE_WRITER' } };
  const path = await a.mount(id, volumeCapability);
  const other = { volumeId: id, volumeCapability, ...a.pathsOf(id), targetPath: `${path}-other` };
  await expect(a.call('NodePublishVolume', other)).rejects.toMatchObject(
    refusal(status.FAILED_PRECONDITION, 'allows one pod'),
  );
  // The kubelet binds a subPath by itself.
  await runOk('nsenter', [...entry, 'mount', '--mkdir', '--bind', path, `${path}-sub`]);
  onTestFinished(async () => void (await runOk('nsenter', [...entry, 'umount', `${path}-sub`])));
  expect(await a.mount(id, volumeCapability)).toBe(path);
});

test('a volume that was used is never formatted, nor is its clone', async () => {
  const id = await publishedVolume('raw');
  const device = seen(await a.mount(id, asBlock));
  await runOk('dd', ['if=/dev/urandom', `of=${device}`, 'seek=9999', 'count=1', 'conv=fsync']);
  const clone = await publishedVolume('clone', {
    volumeContentSource: { volume: { volumeId: id } },
  });
  await expect(a.mount(clone)).rejects.toMatchObject(
    refusal(status.FAILED_PRECONDITION, 'has data'),
  );
  // Kubernetes does not unstage a volume whose staging has failed.
  expect(fs.readdirSync('/run/pileus-csi').filter((name) => name.startsWith(clone))).toEqual([]);
  await runOk('blkdiscard', [device]);
  await a.unmount(id);
  await expect(a.mount(id)).rejects.toMatchObject(refusal(status.FAILED_PRECONDITION, 'been used'));
});

/** As after a node's failure during `mkfs`. `script` writes to the device `$0`. */
async function interrupted(name: string, script: string): Promise<string> {
  const id = await publishedVolume(name);
  await runOk('sh', ['-c', script, seen(await a.mount(id, asBlock))]);
  const admin = await asAdmin();
  const metadata = { 'pileus:csi-formatting': 'true' };
  await admin.send('PUT', `volumev3/volumes/${id}/metadata`, { metadata });
  await b.publish(id);
  return id;
}

test.each([
  ['ext4', 'printf x | dd of=$0 seek=9999 conv=fsync', 9999 * 512],
  ['xfs', 'mkfs.xfs -qK $0 && xfs_db -x -c "sb 0" -c "write -d inprogress 1" $0', 126],
])('an unfinished %s is kept in a snapshot, and made again', async (type, begin, writtenAt) => {
  const id = await interrupted(type, begin);
  write(seen(await b.mount(id, asFileSystem(type)), 'file'), 'new');
  const { entries } = await a.call('ListSnapshots', { sourceVolumeId: id });
  expect(entries).toHaveLength(1);
  const kept = await publishedVolume(`kept-${type}`, { volumeContentSource: entries[0] });
  const byte = await runOk('od', [
    '-An',
    `-j${writtenAt}`,
    '-N1',
    seen(await a.mount(kept, asBlock)),
  ]);
  expect(Number(byte)).not.toBe(0);
  await a.call('ControllerUnpublishVolume', { volumeId: id });
  await a.call('DeleteVolume', { volumeId: id });
});

test('a formatting that keeps failing takes no further snapshots, and a renamed one stays', async () => {
  const id = await interrupted('failing', 'printf x | dd of=$0 seek=9999 conv=fsync');
  const fresh = await publishedVolume('failing-fresh');
  const failing = join(cloud.data, '../failing-mkfs');
  const script =
    '#!/bin/sh\n[ -z $2 ] || printf y | dd of=$2 seek=999 conv=fsync; echo killed >&2; exit 1';
  fs.writeFileSync(failing, script, { mode: 0o755 });
  const formatter = (await runOk('sh', ['-c', 'command -v mkfs.xfs'])).trim();
  await runOk('nsenter', [...entry, 'mount', '--bind', failing, formatter]);
  onTestFinished(async () => void (await runOk('nsenter', [...entry, 'umount', formatter])));
  const stage = async (node: CsiDriver, sourceVolumeId: string) => {
    const failure = node.mount(sourceVolumeId, asFileSystem('xfs'));
    await expect(failure).rejects.toMatchObject(refusal(status.INTERNAL, 'killed'));
    await node.mount(sourceVolumeId);
    return (await a.call('ListSnapshots', { sourceVolumeId })).entries;
  };
  const [none, entries] = await Promise.all([stage(a, fresh), stage(b, id)]);
  expect([none.length, entries.length]).toEqual([0, 1]);

  const kept = entries[0].snapshot.snapshotId;
  await (await asAdmin()).send('PUT', `volumev3/snapshots/${kept}`, { snapshot: { name: 'mine' } });
  await b.unmount(id);
  await a.call('ControllerUnpublishVolume', { volumeId: id });
  await expect(a.call('DeleteVolume', { volumeId: id })).rejects.toMatchObject(
    refusal(status.FAILED_PRECONDITION, kept),
  );
  await a.call('DeleteSnapshot', { snapshotId: kept });
});

test('a partition table is not taken for an unfinished file system', async () => {
  const table = String.raw`printf '\125\252' | dd of=$0 bs=1 seek=510 conv=fsync`;
  const id = await interrupted('partitioned', table);
  await expect(b.mount(id)).rejects.toMatchObject(
    refusal(status.FAILED_PRECONDITION, 'partition table'),
  );
  await a.call('ControllerUnpublishVolume', { volumeId: id });
  await a.call('DeleteVolume', { volumeId: id });
});

test("a volume is deleted with its scheduled snapshots, and never with a user's", async () => {
  const remove = () => a.call('DeleteVolume', { volumeId });
  await expect(remove()).rejects.toMatchObject(refusal(status.FAILED_PRECONDITION, 'in-use'));
  await a.unmount(volumeId);
  await a.call('ControllerUnpublishVolume', { volumeId });
  await expect(remove()).rejects.toMatchObject(refusal(status.FAILED_PRECONDITION, snapshotId));
  await a.call('DeleteSnapshot', { snapshotId });
  await remove();
  await remove();
  expect((await a.call('ListSnapshots')).entries).toEqual([]);
});
