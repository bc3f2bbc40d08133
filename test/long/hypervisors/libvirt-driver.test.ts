/** The libvirt driver without a cloud: with QEMU, and with a simulated ESXi host. */
// @covers compute-hooks/drivers/libvirt
// @needs root servers namespaces libvirt libvirt-daemon libvirt-daemon-driver-qemu gcc binutils

import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { defaultsOf, noObservers, silentLogger, systemClock, systemNet } from '#common';
import { signalProcess } from '#common/system/processes';
import { until } from '#common/testing/until';
import {
  type DriverFixture,
  driverContract,
} from '../../../compute-hooks/drivers/driver.contract.ts';
import { openLibvirt } from '../../../compute-hooks/drivers/libvirt/open-libvirt.ts';
import { runFolderOf } from '../../../compute-hooks/drivers/libvirt/run-folder.ts';
import { runningGuests } from '../../../compute-hooks/drivers/qemu/processes.ts';
import { powerOffGuests } from '../../../compute-hooks/drivers/unmanaged-guests.ts';
import { Disks, idOf, specOf } from '../../../compute-hooks/testing/nbd-disks.ts';
import { countsOf, writeUefiDisk } from '../../../compute-hooks/testing/uefi-guest.ts';
import { type ComputeSettings, computeSettings } from '../../../core/schemas/compute/settings.ts';
import { runOk, scratchFolder } from '../../support/cloud.ts';
import { Libvirtd } from './libvirtd.ts';
import { startVcsim } from './vcsim.ts';

const scratch = scratchFolder('libvirt');
const folder = join(scratch, 'libvirt');
const disks = new Disks(scratch);
const never = new AbortController().signal;

afterAll(() => {
  disks.close();
  fs.rmSync(scratch, { recursive: true });
});

const openDriver = (settings: Partial<ComputeSettings>) =>
  openLibvirt(
    { ...defaultsOf(computeSettings), accelerator: 'tcg', ...settings },
    {
      folder,
      clock: systemClock,
      net: systemNet,
      log: silentLogger,
      observers: noObservers,
      prepare: async () => undefined,
    },
  );

async function worldOf(
  settings: Partial<ComputeSettings>,
  kill: DriverFixture['kill'],
): Promise<DriverFixture> {
  let driver = await openDriver(settings);
  return {
    hypervisor: driver,
    spec: async (number) => specOf(number, [await disks.disk(0)]),
    disk: (number) => disks.disk(number),
    other: () => Promise.reject(new Error('libvirt guests do not migrate live')),
    restarted: async () => {
      await driver.close();
      driver = await openDriver(settings);
      return driver;
    },
    kill,
    close: () => driver.close(),
  };
}

describe('QEMU', () => {
  let libvirtd: Libvirtd;
  beforeAll(async () => {
    libvirtd = await new Libvirtd().start();
  });
  afterAll(() => libvirtd.remove());

  driverContract('libvirt', () =>
    worldOf({ libvirtUri: libvirtd.uri }, async () => {
      for (const pid of runningGuests(scratch)) process.kill(pid, 'SIGKILL');
    }),
  );

  test('a UEFI guest keeps its variables through a suspension and a reboot', async () => {
    const driver = await openDriver({ libvirtUri: libvirtd.uri });
    writeUefiDisk(scratch, 5);
    const spec = { ...specOf(9, [await disks.disk(5)]), memoryMib: 128, uefi: { isRescue: false } };
    try {
      await driver.start(spec, never);
      await countsOf(driver, spec.id, 1);
      await driver.suspend(spec.id, never);
      await driver.wake(spec, never);
      await driver.stop(spec.id, { graceMs: 0 });
      await driver.start(spec, never);
      expect(await countsOf(driver, spec.id, 2)).toEqual(['1', '2']);
    } finally {
      await driver.remove(spec.id);
      await driver.close();
    }
  });

  test('a guest survives kill -9 of libvirtd, and is powered off when its NBD client dies', async () => {
    const driver = await openDriver({ libvirtUri: libvirtd.uri });
    const spec = specOf(7, [await disks.disk(0)]);
    const run = runFolderOf(join(folder, spec.id));
    await driver.start(spec, never);
    await libvirtd.killAndRestart();
    const screen = await driver.open(spec.id, 'screen');
    expect(String(await once(screen, 'data'))).toMatch(/^RFB /);
    screen.destroy();
    (await driver.open(spec.id, 'serial')).destroy();
    await driver.interrupt(spec.id);

    for (const file of fs.globSync(join(run, '*/nbdfuse'))) signalProcess(file, 'SIGKILL');
    await until(() => expect(fs.existsSync(run)).toBe(false));
    expect(await driver.power(spec.id)).toBe('off');

    await driver.start(spec, never);
    await driver.close();
    // The firmware's reads of the boot disk now wait, as they do after `pileus down`.
    for (const file of fs.globSync(join(run, '*/qemu-storage-daemon')))
      signalProcess(file, 'SIGSTOP');
    await powerOffGuests(scratch, systemClock);
    expect([runningGuests(scratch), fs.existsSync(run)]).toEqual([[], false]);
    await driver.remove(spec.id);
  });

  test('without libvirtd the host reports the problem, and a start leaves nothing', async () => {
    const driver = await openDriver({ libvirtUri: `qemu+unix:///system?socket=${scratch}/none` });
    expect((await driver.facts()).problem).toContain('Start libvirtd');
    await expect(driver.start(specOf(8, []), never)).rejects.toMatchObject({
      code: 'no-hypervisor',
    });
    expect(await driver.list()).toEqual([]);
    await driver.close();
  });
});

describe('ESXi (vcsim)', () => {
  const password = 'se\\cret #1';
  const [bridge, device] = [`esxb${process.pid}`, `esxv${process.pid}`];
  let vcsim: Awaited<ReturnType<typeof startVcsim>>;
  let settings: Partial<ComputeSettings>;
  beforeAll(async () => {
    vcsim = await startVcsim(scratch, password);
    const esxPasswordFile = join(scratch, 'password');
    fs.writeFileSync(esxPasswordFile, `\uFEFF${password}\r\n`);
    settings = {
      libvirtUri: vcsim.uri,
      esxPasswordFile,
      esxDatastore: 'LocalDS_0',
      esxPortGroups: [{ name: 'vlan101', device }],
    };
    await runOk('ip', ['link', 'add', bridge, 'type', 'bridge']);
    await runOk('ip', ['tuntap', 'add', device, 'mode', 'tap']);
  });
  afterAll(async () => {
    vcsim.close();
    for (const name of [bridge, device]) await runOk('ip', ['link', 'delete', name]);
  });

  driverContract('libvirt', () =>
    worldOf(settings, async (id) => {
      await runOk('virsh', ['-c', vcsim.uri, 'destroy', id], {
        env: { LIBVIRT_AUTH_FILE: join(folder, 'auth.conf') },
      });
    }),
  );

  test('the disk is copied once, and a port group serves one server', async () => {
    const driver = await openDriver(settings);
    const content = Buffer.alloc(2 ** 20, 'root disk');
    fs.writeFileSync(join(scratch, 'disk1'), content);
    const ports = [
      {
        id: idOf(9),
        macAddress: 'fa:16:3e:00:00:09',
        mtu: 1500,
        tap: bridge,
        vnetHeader: false,
        enter: [],
      },
    ];
    const spec = { ...specOf(9, [await disks.disk(1)]), ports };
    const flat = join(vcsim.datastore, spec.id, 'disk0-flat.vmdk');
    await driver.start(spec, never);
    expect(fs.readFileSync(flat).equals(content)).toBe(true);
    expect(fs.readFileSync(join(vcsim.datastore, spec.id, `${spec.id}.vmx`), 'utf8')).toContain(
      'networkName = "vlan101"',
    );
    expect(fs.readdirSync(`/sys/class/net/${bridge}/brif`)).toEqual([device]);
    await expect(driver.start({ ...spec, id: idOf(10) }, never)).rejects.toThrow(
      'no free port group',
    );

    fs.writeFileSync(flat, 'written by the guest');
    await driver.stop(spec.id, { graceMs: 10_000 });
    await driver.start(spec, never);
    expect(fs.readFileSync(flat, 'utf8')).toBe('written by the guest');
    for (const { id } of await driver.list()) await driver.remove(id);
    expect(fs.existsSync(flat)).toBe(false);
    await driver.close();
  });
});
