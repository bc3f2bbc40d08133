/** `pileus volume mount` against a real cloud. The tests run in order. */
// @needs root mounts systemd
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { createServer } from 'node:net';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { TcpRelay } from '#common/testing/tcp-relay';
import { until } from '#common/testing/until';
import { withNbd } from '../../bench/nbd-client.ts';
import { launcher, type RunOptions, run, runOk, TestCloud } from '../support/cloud.ts';
import { LoopbackMember } from '../support/loopback-member.ts';

let cloud: TestCloud;
let machine: LoopbackMember;
const size = 32 * 2 ** 20;
const at = (...path: string[]) => join(cloud.data, '..', ...path);
const folders = ['first one', 'second'] as const;
const [first, second] = folders;
/** Another test's new namespace would copy the machine's mounts, and keep them in use. */
const namespace = spawn('unshare', ['--mount', 'sh', '-c', 'echo; exec cat']);
const inside = (words: string[], options?: RunOptions) =>
  runOk('nsenter', ['--mount', `--target=${namespace.pid}`, ...words], options);
const seen = (...path: string[]) => `/proc/${namespace.pid}/root${at(...path)}`;
const mountTable = () => fs.readFileSync(`/proc/${namespace.pid}/mounts`, 'utf8');

beforeAll(async () => {
  await once(namespace.stdout, 'readable');
  cloud = await TestCloud.start('mount', 'cloud: { partPower: 4 }', ['--only', 'storage']);
  machine = new LoopbackMember(cloud);
  await machine.call('volume-create', { name: 'disk', size });
});
afterAll(async () => {
  for (const folder of folders) if (isMounted(folder)) await unmount(folder, '--force');
  namespace.stdin.end();
  await cloud.remove();
});

const mount = (source: string, folder: string, ...more: string[]) =>
  inside([launcher, 'volume', 'mount', source, at(folder), ...more, '--data', cloud.data]);
const unmount = (folder: string, ...more: string[]) =>
  inside([launcher, 'volume', 'unmount', at(folder), ...more]);
const attachmentsOf = (volume: string) => machine.call('volume-attachments', { volume });
const isMounted = (folder: string) => mountTable().includes(at(folder).replaceAll(' ', '\\040'));

/** Its state, its FUSE mount and its loop device are all named after the folder. */
async function expectNothingOf(folder: string): Promise<void> {
  const traces = await runOk('sh', [
    '-c',
    'ls /run/pileus-mounts /run/systemd/system.control 2>&1; losetup -a',
  ]);
  expect(traces + mountTable()).not.toContain(`${folder.replace(' ', '')}-`);
  expect(isMounted(folder)).toBe(false);
}

test('an empty volume is formatted, and cannot be mounted twice', async () => {
  expect(await mount('disk', first)).toContain('formatted as ext4');
  fs.writeFileSync(seen(first, 'file'), 'synced', { flush: true });
  await expect(mount('disk', second)).rejects.toThrow('take the volume by force');
  const { nbd = '' } = await machine.call('volume-show', { volume: 'disk' });
  await expect(mount(nbd, second)).rejects.toThrow('Unmount it first');
  await expectNothingOf(second);
});

test('a refused mount keeps an export that it did not create', async () => {
  const before = await attachmentsOf('disk');
  const [state = ''] = fs.readdirSync('/run/pileus-mounts').filter((one) => /^firstone-/.test(one));
  const path = join('/run/pileus-mounts', state, 'record');
  const record = fs.readFileSync(path, 'utf8');
  // As if the cloud had moved to another address since.
  fs.writeFileSync(path, record.replaceAll('127.0.0.1', 'localhost'));
  expect(await mount('disk', first)).toContain('Mounted on');
  fs.writeFileSync(path, record.replace('"readOnly":false', '"readOnly":true'));
  await expect(mount('disk', first)).rejects.toThrow('is in use for another file system');
  fs.writeFileSync(path, record);
  expect(await attachmentsOf('disk')).toEqual(before);
});

test('a volume is not mounted beside a client of its own address', async () => {
  const { nbd = '' } = await machine.call('volume-create', { name: 'guest', size });
  await withNbd(nbd, () => expect(mount('guest', second)).rejects.toThrow('held by operator'));
  await expect(mount(nbd, second, '--options', 'ro')).rejects.toThrow('may still write');
  expect(await attachmentsOf('guest')).toEqual([]);
});

test('a mount without a connection prevents a revert and a deletion', async () => {
  const volume = 'idle';
  await machine.call('volume-create', { name: volume, size });
  await machine.call('volume-snapshot', { volume, name: 'old' });
  await machine.call('volume-export', { volume, id: 'mount-web1', take: { host: 'web1' } });
  const revert = () => machine.call('volume-revert', { volume, snapshot: 'old' });
  await expect(revert()).rejects.toThrow('on web1');
  await expect(machine.call('volume-delete', { volume, cascade: true })).rejects.toThrow('on web1');
  await machine.call('volume-detach', { volume, attachment: 'mount-web1' });
  await revert();
});

test('a snapshot shows what was only in the journal, and is read-only', async () => {
  await machine.call('volume-snapshot', { volume: 'disk', name: 'before' });
  fs.writeFileSync(seen(first, 'file'), 'changed', { flush: true });
  await mount('disk', second, '--snapshot', 'before');
  expect(fs.readFileSync(seen(second, 'file'), 'utf8')).toBe('synced');
  expect(() => fs.writeFileSync(seen(second, 'file'), '')).toThrow('EROFS');
  await unmount(second);
  await machine.call('volume-snapshot-delete', { volume: 'disk', snapshot: 'before' });
});

test('a file system that is in use elsewhere stays connected', async () => {
  fs.mkdirSync(at('bound'));
  await inside(['mount', '--bind', at(first), at('bound')]);
  try {
    await expect(unmount(first)).rejects.toThrow('still mounted elsewhere');
    fs.writeFileSync(seen('bound', 'file'), 'last', { flush: true });
  } finally {
    await inside(['umount', at('bound')]);
  }
  await unmount(first);
  await expectNothingOf(first);
  expect(await attachmentsOf('disk')).toEqual([]);
});

test("an export's address mounts the same files over TLS", async () => {
  const input = JSON.stringify(await machine.call('volume-export', { volume: 'disk', tls: true }));
  const said = await inside([launcher, 'volume', 'mount', '-', at(first)], { input });
  expect([said.includes('formatted'), fs.readFileSync(seen(first, 'file'), 'utf8')]).toEqual([
    false,
    'last',
  ]);
  await unmount(first);
  expect(await machine.call('volume-release', { volume: 'disk' })).toEqual([]);
  await machine.call('volume-detach', { volume: 'disk', attachment: 'nbd-tls' });
});

test('a mount grows with its volume, and fails once its export is revoked', async () => {
  const volume = 'growing';
  await machine.call('volume-create', { name: volume, size });
  await mount(volume, second);
  const device = await inside(['findmnt', '-no', 'SOURCE', at(second)]);
  await machine.call('volume-extend', { volume, size: 2 * size });
  const sectors = `/sys/block/${basename(device.trim())}/size`;
  await until(() => expect(Number(fs.readFileSync(sectors, 'utf8')) * 512).toBe(2 * size));

  const [{ id: attachment = '' } = {}] = await attachmentsOf(volume);
  const input = JSON.stringify(await machine.call('volume-export', { volume, id: attachment }));
  await machine.call('volume-detach', { volume, attachment, force: true });
  const write = ['dd', 'if=/dev/zero', `of=${at(second, 'file')}`, 'count=1', 'conv=fsync'];
  await expect(inside(write)).rejects.toThrow(/Input\/output error|Read-only file system/);
  const repeat = () => inside([launcher, 'volume', 'mount', '-', at(second)], { input });
  await expect(repeat()).rejects.toThrow('has been revoked');
  await unmount(second);
  await expectNothingOf(second);
});

test('an unmounting that waits for the cloud says why', async () => {
  const { nbd = '' } = await machine.call('volume-create', { name: 'far', size });
  const { host, hostname, port } = new URL(nbd);
  const relay = await TcpRelay.start({ host: hostname, port: Number(port) });
  await mount(nbd.replace(host, relay.address), second);
  // It keeps the device beyond the forced unmounting, whenever the kernel's writes fail.
  const user = fs.openSync((await inside(['findmnt', '-no', 'SOURCE', at(second)])).trim(), 'r');
  // This process is the relay, and must not wait for the device.
  await inside(['touch', at(second, 'file')]);
  // No other program may get the port.
  const refusing = createServer((socket) => socket.destroy());
  const relayPort = Number(relay.address.split(':')[1]);
  relay.close();
  onTestFinished(() => void refusing.close());
  await once(refusing.listen(relayPort, '127.0.0.1'), 'listening');
  const words = ['--mount', `--target=${namespace.pid}`, launcher, 'volume', 'unmount', at(second)];
  const command = spawn('nsenter', words);
  expect(String(await once(command.stdout, 'data'))).toContain('Waiting, because no gateway');
  await until(() => !isMounted(second));
  command.kill();
  await once(command, 'exit');
  await expect(unmount(second)).rejects.toThrow('wait, because no gateway');
  // The device now ends by itself, and its number may then be another's.
  const losetup = (await inside(['sh', '-c', 'command -v losetup'])).trim();
  fs.writeFileSync(at('losetup'), `#!/bin/sh\ntouch '${at('detached-again')}'`, { mode: 0o755 });
  await inside(['mount', '--bind', at('losetup'), losetup]);
  await unmount(second, '--force').finally(() => inside(['umount', losetup]));
  fs.closeSync(user);
  expect(fs.existsSync(at('detached-again'))).toBe(false);
  await until(() => expectNothingOf(second));
});

test('a volume with one written sector is not formatted, and nothing is left', async () => {
  const { nbd = '' } = await machine.call('volume-create', { name: 'used', size });
  await withNbd(nbd, (disk) => disk.write(size - 4096, Buffer.alloc(512, 1)));
  await expect(mount('used', 'absent')).rejects.toThrow('so it was not formatted');
  await expectNothingOf('absent');
  expect([fs.existsSync(at('absent')), await attachmentsOf('used')]).toEqual([false, []]);
  expect((await withNbd(nbd, (disk) => disk.read(0, 4096))).some(Boolean)).toBe(false);
});

test('a partitioned disk needs the number of a partition, and a busy mount needs force', async () => {
  const file = at('parted.raw');
  const table = Buffer.alloc(16 * 2 ** 20);
  // One Linux partition of 8 MiB at 1 MiB.
  table.write('00000000830000000008000000400000', 446, 'hex');
  table.write('55aa', 510, 'hex');
  fs.writeFileSync(file, table);
  await runOk('mkfs.ext4', ['-qF', '-E', 'offset=1048576', file, '8M']);
  await machine.call('volume-create', { name: 'parted', file });
  await expect(mount('parted', second)).rejects.toThrow('--partition');
  await mount('parted', second, '--partition', '1');
  expect(fs.readdirSync(seen(second))).toEqual(['lost+found']);
  const open = fs.openSync(seen(second), 'r');
  await expect(unmount(second)).rejects.toThrow('busy');
  await unmount(second, '--force');
  fs.closeSync(open);
  await expectNothingOf(second);
});

test("the boot unit's commands unmount and mount the volume", async () => {
  // A private /etc and /run/systemd keep the unit away from this machine's systemd.
  const script = `mkdir upper work
    mount -t overlay -o lowerdir=/etc,upperdir=upper,workdir=work etc /etc
    [ ! -d /run/systemd ] || mount -t tmpfs none /run/systemd
    trap '"$0" volume unmount "$1"; ls /etc/pileus-mounts; find /etc/systemd -name "pileus-mount*"' EXIT
    "$0" volume mount disk "$1" --boot --data data >&2
    unit=$(ls /etc/systemd/system/multi-user.target.wants/pileus-mount-firstone-*)
    systemd-analyze verify "$unit" /run/systemd/system.control/pileus-unmount-*
    line() { sed -n "s/^$1//p" "$unit"; }
    record=$(line StandardInput=file:)
    # As if the cloud had had another address, which a repetition without --boot replaces.
    sed -i s/127.0.0.1/localhost/g "$record"
    "$0" volume mount disk "$1" --data data >&2
    grep -o localhost "$record" || true
    eval "$(line ExecStop=)"
    ls "$1"
    eval "$(line ExecStart=)" <"$record" >&2
    cat "$1/file"`;
  const command = ['--mount', 'sh', '-ec', script, launcher, at(first)];
  const { code, stdout, stderr } = await run('unshare', command, { cwd: at() });
  expect([code, stdout], stderr).toEqual([0, 'last']);
  expect(await attachmentsOf('disk')).toEqual([]);
  await expectNothingOf(first);
});
