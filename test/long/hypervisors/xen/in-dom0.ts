/** Runs in dom0: takes two guests through the libvirt driver, and prints each check that passed. */
import assert from 'node:assert/strict';
import { execSync } from 'node:child_process';
import * as fs from 'node:fs';
import { noObservers, silentLogger, systemClock } from '#common';
import { until } from '#common/testing/until';
import type { GuestDisk } from '../../../../compute-hooks/drivers/driver.ts';
import {
  LocalLibvirt,
  type LocalOptions,
} from '../../../../compute-hooks/drivers/libvirt/local-libvirt.ts';

const id = '00000000-0000-4000-8000-000000000001';
const never = new AbortController().signal;
const sh = (command: string) => execSync(command, { encoding: 'utf8' });
const passed = (what: string) => process.stdout.write(`passed: ${what}\n`);

/** Xen loads the kernel into a PV domain, because a nested BIOS would take many minutes. */
class DirectBoot extends LocalLibvirt {
  protected override writeXml(guest: string, xml: string): string {
    const boot = '<kernel>/share/guest-kernel</kernel><initrd>/share/guest-initrd</initrd>';
    const os = `<os><type>xen</type>${boot}<cmdline>console=hvc0 quiet mitigations=off cryptomgr.notests</cmdline></os>`;
    return super.writeXml(
      guest,
      xml.replace(/<os>.*<\/features>/, os).replace(/<serial .*<\/serial>/, ''),
    );
  }
}

/** It writes `OK` to the serial port and halts. */
const bootSector = Buffer.from(`${'baf803b04feeb04beefaf4'.padEnd(1020, '0')}55aa`, 'hex');

const openDriver = (Driver = LocalLibvirt<LocalOptions>) =>
  new Driver({
    folder: '/tmp/guests',
    uri: 'xen:///system',
    pollMs: 3_600_000,
    consoleBytesMax: 2 ** 20,
    prepare: async () => undefined,
    clock: systemClock,
    log: silentLogger,
    observers: noObservers,
  });

function serve(name: string, bootIndex?: number): GuestDisk {
  const socketPath = `/tmp/${name}-${process.pid}.sock`;
  sh(`qemu-nbd --fork -f raw -x disk -k ${socketPath} /tmp/${name}.raw >/dev/null 2>&1`);
  return {
    id: `${name}-disk`,
    device: '',
    bootIndex,
    socketPath,
    exportName: 'disk',
    readOnly: false,
    serial: '',
  };
}

/** Under two layers of emulation, only the test's own timeout limits a wait. */
const patiently = { timeoutMs: Number.POSITIVE_INFINITY };

async function main(): Promise<void> {
  const first = openDriver(DirectBoot);
  const { type, version, problem } = await first.facts();
  assert.equal(problem, undefined);
  passed(`${type} ${version}`);

  sh('cp /share/guest.raw /tmp/root.raw && truncate -s 1M /tmp/data.raw');
  const port = {
    id,
    macAddress: 'fa:16:3e:00:00:01',
    mtu: 1500,
    tap: 'port0',
    vnetHeader: false,
    enter: [],
  };
  const spec = { id, name: 'guest', vcpus: 1, memoryMib: 160, configDrive: undefined };
  await first.start({ ...spec, disks: [serve('root', 0)], ports: [port] }, never);
  passed('start');
  await until(
    () => fs.readFileSync(`/tmp/guest-${id}.log`).includes('pileus-guest ready'),
    patiently,
  );
  passed('boot');
  assert.match(sh('bridge fdb show br port0'), /fa:16:3e:00:00:01 dev vif/);
  passed('network');

  await first.close();
  const driver = openDriver();
  await driver.pause(id);
  assert.deepEqual(await driver.list(), [{ id, power: 'paused' }]);
  await driver.resume(id);
  passed('pause');

  const data = serve('data');
  await driver.plugDisk(id, data);
  // 51728 is xvdb, and state 4 means that the guest has connected.
  await until(() => /vbd\/51728\/state = "4"/.test(sh('xenstore-ls -f /local/domain')), patiently);
  await driver.unplugDisk(id, data.id, never);
  passed('volume');

  await driver.remove(id);
  assert.notEqual(
    Buffer.compare(fs.readFileSync('/tmp/root.raw'), fs.readFileSync('/share/guest.raw')),
    0,
  );
  assert.deepEqual([await driver.list(), sh('losetup --all')], [[], '']);
  passed('remove');

  fs.writeFileSync('/tmp/sector.raw', Buffer.concat([bootSector], 2 ** 20));
  await driver.start({ ...spec, disks: [serve('sector', 0)], ports: [] }, never);
  await until(async () => (await driver.consoleLog(id, 100)).includes('OK'), patiently);
  await driver.remove(id);
  passed('HVM');
  await driver.close();
}

// The clock's timers do not keep the process alive.
const alive = setInterval(() => undefined, 60_000);
await main().finally(() => clearInterval(alive));
