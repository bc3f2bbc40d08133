/** The container driver with real containers, and the builder of their disks, without a cloud. */
// @covers compute-hooks/drivers/container cloud/image/containers
// @needs root containers containerImages namespaces busybox dropbear-bin procps

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { pack } from 'tar-stream';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { defaultsOf, silentLogger, systemClock } from '#common';
import { ensureFeature } from '#common/system/packages';
import { findProcess, recordProcess, signalProcess } from '#common/system/processes';
import { until } from '#common/testing/until';
import { buildRootDisk } from '../../../cloud/image/containers/root-disk.ts';
import { ProcessGuard } from '../../../compute-hooks/availability/process-guard.ts';
import { frozenState } from '../../../compute-hooks/drivers/container/cgroups.ts';
import { Containers } from '../../../compute-hooks/drivers/container/containers.ts';
import { containerOf } from '../../../compute-hooks/drivers/container/layout.ts';
import { quiesceContainers } from '../../../compute-hooks/drivers/container/quiesce.ts';
import { driverContract } from '../../../compute-hooks/drivers/driver.contract.ts';
import type { GuestDisk, GuestSpec } from '../../../compute-hooks/drivers/driver.ts';
import { powerOffGuests } from '../../../compute-hooks/drivers/unmanaged-guests.ts';
import { imageSettings } from '../../../core/schemas/image/settings.ts';
import { runOk, scratchFolder } from '../../support/cloud.ts';
import { buildContainerImages } from './container-images.ts';

const scratch = scratchFolder('containers');
const folder = join(scratch, 'container');
const ownerPidFile = join(scratch, 'pid');
const never = new AbortController().signal;
const servers = new Map<number, ChildProcess>();
const idOf = (number: number): string =>
  `00000000-0000-4000-8000-${String(number).padStart(12, '0')}`;
const clock = systemClock;
const log = silentLogger;

async function buildDisk(archive: string): Promise<string> {
  const settings = { ...defaultsOf(imageSettings), containerBytesMax: 2 ** 26 };
  const job = {
    folder: fs.mkdtempSync(join(scratch, 'build')),
    bytesMax: settings.containerBytesMax,
    archive: fs.createReadStream(archive),
    settings,
    signal: never,
  };
  await buildRootDisk(job, async () =>
    fs.renameSync(join(job.folder, 'disk.ext4'), `${archive}.ext4`),
  );
  return `${archive}.ext4`;
}

let systemDisk: string;

async function disk(number: number): Promise<GuestDisk> {
  const socketPath = join(scratch, `nbd${number}`);
  if (!servers.has(number)) {
    if (!fs.existsSync(`${socketPath}.raw`)) await runOk('cp', [systemDisk, `${socketPath}.raw`]);
    servers.set(
      number,
      spawn('qemu-nbd', ['-k', socketPath, '-f', 'raw', '-t', '-x', 'disk', `${socketPath}.raw`]),
    );
    await until(() => expect(fs.existsSync(socketPath)).toBe(true));
  }
  return {
    id: idOf(number),
    device: 'vdb',
    bootIndex: undefined,
    socketPath,
    exportName: 'disk',
    readOnly: false,
    serial: '',
  };
}

async function stopServer(number: number): Promise<void> {
  const server = servers.get(number) ?? expect.fail('no server');
  server.kill('SIGKILL');
  await once(server, 'exit');
  servers.delete(number);
  fs.rmSync(join(scratch, `nbd${number}`));
}

const spec = async (number: number): Promise<GuestSpec> => ({
  id: idOf(number),
  name: 'guest',
  vcpus: 1,
  memoryMib: 64,
  disks: [{ ...(await disk(100 + number)), device: 'vda', bootIndex: 0 }],
  ports: [],
  configDrive: undefined,
});

const openDriver = (stallMs = 300_000): Containers =>
  new Containers({
    ownerPidFile,
    stallMs,
    folder,
    consoleBytesMax: 2 ** 20,
    dnsServers: [],
    prepare: () => ensureFeature('containers', 'Containers'),
    clock,
    log,
  });

beforeAll(async () => {
  recordProcess(ownerPidFile, process.pid);
  systemDisk = await buildDisk((await buildContainerImages(scratch)).system);
});
afterAll(() => {
  for (const server of servers.values()) server.kill('SIGKILL');
  fs.rmSync(scratch, { recursive: true });
});

driverContract('The container driver', async () => {
  let hypervisor = openDriver();
  const init = (id: string): string => containerOf(folder, id).path('init');
  return {
    hypervisor,
    spec,
    disk,
    countDisks: async (id) =>
      1 + Number(fs.statSync(`/proc/${findProcess(init(id))}/root/dev/vdb`).size > 0),
    other: () => Promise.reject(new Error('Containers do not migrate live')),
    restarted: async () => {
      await hypervisor.close();
      hypervisor = openDriver();
      return hypervisor;
    },
    kill: async (id) => signalProcess(init(id), 'SIGKILL'),
    close: () => hypervisor.close(),
  };
});

describe('a running container', () => {
  const container = containerOf(folder, idOf(1));
  let driver: Containers;
  beforeAll(() => {
    driver = openDriver();
    return () => driver.remove(container.id).then(() => driver.close());
  });
  const leftovers = (): Promise<string> =>
    runOk('sh', [
      '-c',
      '{ cat /proc/mounts; losetup; ls -l /proc/[0-9]*/cwd /run/pileus-containers/ /run/pileus-containers/id-ranges /sys/fs/cgroup/pileus-containers /sys/fs/cgroup/*/pileus-containers; } | sed -n /$0/p',
      container.name,
    ]);

  test.each(['conmon', `nbd/${idOf(101)}/nbdfuse`, `nbd/${idOf(101)}/qemu-storage-daemon`])(
    'is shut off, and leaves nothing, after kill -9 of %s',
    async (process) => {
      await driver.start(await spec(1), never);
      expect(await leftovers()).not.toBe('');
      signalProcess(container.path(process), 'SIGKILL');
      await until(async () => expect(await leftovers()).toBe(''), { timeoutMs: 30_000 });
      expect(await driver.power(container.id)).toBe('off');
    },
  );

  const inside = (script: string): Promise<string> =>
    runOk('sh', ['-c', script], { cwd: container.path('disk', 'rootfs') });
  /** Returns when a gateway that has frozen the container has exited. */
  async function stopGateway(): Promise<void> {
    const gateway = spawn('sleep', ['600']);
    await quiesceContainers([scratch], log, gateway.pid);
    await stopServer(101);
    gateway.kill();
    await once(gateway, 'exit');
  }

  test('does not block a sync while its gateway is stopped, and then continues', async () => {
    await driver.start(await spec(1), never);
    const init = findProcess(container.path('init'));
    await inside('echo before >data');
    await stopGateway();
    await runOk('sync', ['-f', container.path('disk')], { timeoutMs: 20_000 });
    await disk(101);
    await inside('echo after >>data && sync data');
    const loop = fs.readFileSync(container.path('loop'), 'utf8').trim().replace('/dev/', '');
    expect(fs.readFileSync(`/sys/block/${loop}/queue/write_cache`, 'utf8')).toBe('write back\n');
    expect(findProcess(container.path('init'))).toBe(init);
  });

  test.each<[string, () => Promise<void>]>([
    ['down --all', () => powerOffGuests(scratch, clock)],
    [
      "the host's shutdown",
      async () => {
        signalProcess(container.path('watchdog'), 'SIGTERM');
        await until(() => expect(findProcess(container.path('watchdog'))).toBeUndefined());
        await until(() => expect(findProcess(container.path('init'))).toBeUndefined());
      },
    ],
  ])('keeps its unsynced writes through a stop of its gateway and %s', async (title, powerOff) => {
    await driver.start(await spec(1), never);
    await inside(`echo "${title}" >data`);
    await driver.close();
    await stopGateway();
    await powerOff();
    driver = openDriver();
    await driver.start(await spec(1), never);
    expect(await inside('cat data')).toContain(title);
  });

  test('loses power when its gateway has crashed, and boots when Pileus is back', async () => {
    await driver.remove(container.id);
    await driver.close();
    driver = openDriver(2_000);
    await driver.start(await spec(1), never);
    await driver.close();
    await inside('echo synced >data && sync data && echo unsynced >other');
    fs.rmSync(ownerPidFile);
    await stopServer(101);
    await until(() =>
      expect(fs.readFileSync('/proc/mounts', 'utf8')).not.toContain(container.path('disk')),
    );
    await until(() => expect(findProcess(container.path('init'))).toBeUndefined());
    recordProcess(ownerPidFile, process.pid);
    await disk(101);
    driver = openDriver();
    await until(() => expect(findProcess(container.path('init'))).toBeDefined());
    expect(await inside('cat data')).toContain('synced');
  });

  test('is frozen while its host has no lease, and can then be removed without its disk', async () => {
    await driver.start(await spec(1), never);
    const guard = new ProcessGuard({
      folder: scratch,
      deadlineFile: join(scratch, 'deadline'),
      hypervisor: driver,
      clock,
      log,
    });
    const isFrozen = (): boolean =>
      fs.readFileSync(join(container.folder, 'freezer'), 'utf8').trim() === frozenState();
    guard.pause();
    await until(async () => expect(await isFrozen()).toBe(true));
    guard.extend(clock.monotonicMs() + 1_000);
    expect(isFrozen()).toBe(false);
    // From here on only the watchdog guards it.
    guard.close();
    await until(async () => expect(await isFrozen()).toBe(true));
    servers.get(101)?.kill('SIGKILL');
    await guard.removeAllBut([]);
    guard.disarm();
    await until(async () => expect(await leftovers()).toBe(''), { timeoutMs: 30_000 });
  });
});

describe('an archive', () => {
  type Entry = Parameters<ReturnType<typeof pack>['entry']>[0];
  const outside = join(scratch, 'outside');
  beforeAll(() => fs.writeFileSync(outside, 'of the host'));

  async function buildFrom(entries: readonly Entry[]): Promise<string> {
    const archive = pack();
    for (const entry of entries) archive.entry(entry, Buffer.alloc(entry.size ?? 0));
    archive.finalize();
    fs.writeFileSync(join(scratch, 'archive.tar'), await buffer(archive));
    return await buildDisk(join(scratch, 'archive.tar'));
  }

  test.each<[string, Entry[]]>([
    ['a path that leads outside', [{ name: '../../../outside' }]],
    [
      'a file behind a symbolic link',
      [{ name: 'link', type: 'symlink', linkname: scratch }, { name: 'link/outside' }],
    ],
    ['a hard link to a host file', [{ name: 'link', type: 'link', linkname: outside }]],
    [
      'a link as its root',
      [{ name: 'metadata.yaml' }, { name: 'rootfs', type: 'symlink', linkname: '/work' }],
    ],
    ['too much data', [{ name: 'large', size: 2 ** 26 }]],
  ])('with %s is refused', async (_name, entries) => {
    await expect(buildFrom(entries)).rejects.toMatchObject({ code: 'conversion-failed' });
    expect(fs.readFileSync(outside, 'utf8')).toBe('of the host');
  });

  test('loses its devices, and keeps owners and modes', async () => {
    const built = await buildFrom([
      { name: 'device', type: 'character-device', devmajor: 1, devminor: 3 },
      { name: 'program', mode: 0o4755, uid: 33, gid: 34 },
    ]);
    const listing = await runOk('debugfs', ['-R', 'ls -p /rootfs', built]);
    expect(listing).toContain('/104755/33/34/program/');
    expect(listing).not.toContain('device');
  });
});
