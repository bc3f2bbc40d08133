/** Mounted volumes through a reboot of a Debian 13 machine under QEMU, which runs the cloud too. */
// @covers cli/commands/volume/mount common/mounts
// @needs root guest mmdebstrap iproute2 openssh-client
import * as fs from 'node:fs';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { until } from '#common/testing/until';
import { builtPackage } from '../../install/built-package.ts';
import { scratchFolder } from '../../support/cloud.ts';
import { Machine } from './machine.ts';
import { buildMachineDisk } from './machine-disk.ts';

vi.setConfig({ testTimeout: 3_600_000, hookTimeout: 3_600_000 });

const folder = scratchFolder('reboot');
const machine = new Machine(folder);
const emulated = { timeoutMs: 900_000 };
/** It keeps its folder busy, and writes a file some time after it is told to stop. */
const slowWriter = `#!/bin/sh
cd "$1"
trap 'trap "" TERM; sleep 20; seq 1000 >last; exit 0' TERM
while sleep 1; do :; done`;

beforeAll(async () => {
  const packages = ['e2fsprogs', 'libnbd-bin', 'qemu-system-common', 'qemu-utils', 'nbd-client'];
  const script = `cat >/usr/local/bin/slow-writer <<'END'\n${slowWriter}\nEND
    chmod +x /usr/local/bin/slow-writer
    sed -i '/^ExecStart=/s/$/ --only storage/' /lib/systemd/system/pileus.service
    echo 'cloud: { partPower: 4 }' >/var/lib/pileus/settings.yaml`;
  await buildMachineDisk(folder, await builtPackage(), { packages, script, isStorageOnly: true });
  await machine.boot();
  // Nothing is written back unless somebody asks for it.
  await machine.runOk('sysctl vm.dirty_writeback_centisecs=0; systemctl start pileus');
});
afterAll(async () => {
  await machine.destroy();
  fs.rmSync(folder, { recursive: true, force: true });
});

const expectWhole = (mountPoint: string) =>
  machine.runOk(`seq 200000 | cmp - ${mountPoint}/file; seq 1000 | cmp - ${mountPoint}/last`);
const stateOf = async (unit: string) =>
  (await machine.run(`systemctl is-active ${unit}`)).stdout.trim();

test('a mounted ext4 grows with its volume', async () => {
  await machine.runOk(`pileus volume create plain --size 64MiB
    pileus volume mount plain /mnt/plain; pileus volume extend plain 256MiB`);
  const sizeMiB = () => machine.runOk('df --output=size -BM /mnt/plain | tr -dc 0-9');
  await until(sizeMiB, (size) => Number(size) > 200, emulated);
});

test('a reboot keeps unsynced writes, also those of services that stop late', async () => {
  const said = await machine.runOk(`pileus volume create booted --size 64MiB
    pileus volume mount booted /mnt/booted --boot`);
  const [unit] = /pileus-mount-\S+service/.exec(said) ?? [];
  const database = `[Unit]\nRequires=${unit}\nAfter=${unit}
[Service]\nExecStart=slow-writer /mnt/booted\n[Install]\nWantedBy=multi-user.target`;
  await machine.runOk(`echo '${database}' >/etc/systemd/system/database.service
    systemctl enable --now database
    systemd-run /usr/local/bin/slow-writer /mnt/plain
    for name in plain booted; do seq 200000 >/mnt/$name/file; done`);
  await machine.reboot();

  // The cloud's service is not enabled, so the unit has to wait for it.
  await until(
    async () => expect(await machine.runOk(`journalctl -b -u ${unit}`)).toContain('Waiting for'),
    emulated,
  );
  await machine.runOk('systemctl start pileus');
  await until(async () => expect(await stateOf('database')).toBe('active'), emulated);
  await expectWhole('/mnt/booted');
  await machine.runOk('pileus volume mount plain /mnt/plain');
  await expectWhole('/mnt/plain');
  // Both were unmounted cleanly.
  expect(await machine.runOk('dmesg')).not.toMatch(/\(loop\d+\): recovery/);
});

test("unmounting removes the units, and the kernel's driver mounts the same files", async () => {
  await machine.runOk(`systemctl stop database
    pileus volume unmount /mnt/plain; pileus volume unmount /mnt/booted`);
  const units =
    'systemctl list-units --no-legend "pileus-*mount-*"; ls /run/systemd/system.control';
  expect(await machine.runOk(units)).toBe('');
  await machine.runOk('pileus volume mount plain /mnt/plain --kernel-nbd');
  await expectWhole('/mnt/plain');
  await machine.runOk('pileus volume unmount /mnt/plain');
});
