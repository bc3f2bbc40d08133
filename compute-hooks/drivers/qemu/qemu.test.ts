/** The driver contract and migrations, with real QEMU processes. */
// @needs root servers
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import { expect, test } from 'vitest';
import { silentLogger, systemClock, systemNet } from '#common';
import { Disks, specOf } from '../../testing/nbd-disks.ts';
import { driverContract } from '../driver.contract.ts';
import { Qemu } from './qemu.ts';

const newFolder = () => fs.mkdtempSync(join(tmpdir(), 'pileus-qemu-'));

const openQemu = (folder: string, accelerator: 'auto' | 'tcg') =>
  new Qemu({
    folder,
    accelerator,
    consoleBytesMax: 1024 * 1024,
    net: systemNet,
    clock: systemClock,
    log: silentLogger,
  });

driverContract('QEMU', async () => {
  const folder = newFolder();
  const disks = new Disks(folder);
  const openDriver = (guests = 'guests') => openQemu(join(folder, guests), 'auto');
  let driver = openDriver();
  const other = openDriver('others');
  return {
    hypervisor: driver,
    spec: async (number) => specOf(number, [await disks.disk(0)]),
    disk: (number) => disks.disk(number),
    other: async () => other,
    restarted: async () => {
      await driver.close();
      driver = openDriver();
      return driver;
    },
    kill: async (id) => {
      process.kill(Number(fs.readFileSync(join(folder, 'guests', id, 'pid'), 'utf8')), 'SIGKILL');
    },
    close: async () => {
      await driver.close();
      await other.close();
      disks.close();
      fs.rmSync(folder, { recursive: true, force: true });
    },
  };
});

test('suspending to a full disk fails, and the guest keeps running', async () => {
  const folder = newFolder();
  const driver = openQemu(folder, 'tcg');
  const spec = specOf(1, []);
  const never = new AbortController().signal;
  try {
    await driver.start(spec, never);
    fs.symlinkSync('/nowhere/at/all', join(folder, spec.id, 'memory.state.half'));
    await expect(driver.suspend(spec.id, never)).rejects.toMatchObject({ code: 'ENOENT' });
    expect(await driver.power(spec.id)).toBe('running');
    const full = new Duplex({
      read() {},
      write: (_chunk, _encoding, done) => done(new Error('no room there')),
    });
    const sending = driver.send(spec.id, full, { signal: never, progress: () => {} });
    await expect(sending).rejects.toThrow('no room there');
    expect(await driver.power(spec.id)).toBe('running');
    await driver.suspend(spec.id, never);
    expect(await driver.power(spec.id)).toBe('off');
    // An unreadable memory file fails with its own error, not with QEMU's.
    const kept = join(folder, spec.id, 'memory.state');
    fs.renameSync(kept, `${kept}.whole`);
    fs.mkdirSync(kept);
    await expect(driver.wake(spec, never)).rejects.toMatchObject({ code: 'EISDIR' });
    fs.rmdirSync(kept);
    fs.renameSync(`${kept}.whole`, kept);
    await driver.wake(spec, never);
    expect(await driver.power(spec.id)).toBe('running');
  } finally {
    await driver.remove(spec.id);
    await driver.close();
    fs.rmSync(folder, { recursive: true, force: true });
  }
});

test('a disk grows while its guest runs', async () => {
  const folder = newFolder();
  const disks = new Disks(folder);
  const driver = openQemu(join(folder, 'guests'), 'tcg');
  const spec = specOf(1, [await disks.disk(0)]);
  const [disk] = spec.disks;
  try {
    await driver.start(spec, new AbortController().signal);
    await disks.grow(0, 3 * 1024 * 1024);
    await driver.resizeDisk(spec.id, disk?.id ?? '', 3 * 1024 * 1024);
    expect(await driver.power(spec.id)).toBe('running');
    expect((await driver.diagnostics(spec.id)).disks).toHaveLength(1);
  } finally {
    await driver.remove(spec.id);
    await driver.close();
    disks.close();
    fs.rmSync(folder, { recursive: true, force: true });
  }
});
