/** The driver contract and migrations, with real QEMU processes. */
// @needs root servers
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import { expect, test } from 'vitest';
import { silentLogger, systemClock, systemNet } from '#common';
import { Disks, idOf, specOf } from '../../testing/nbd-disks.ts';
import { devicesMax } from '../device-limits.ts';
import { driverContract } from '../driver.contract.ts';
import type { GuestSpec } from '../driver.ts';
import { loadingArguments, saveMemory, serveMemory } from './memory-stream.ts';
import type { Monitor } from './monitor.ts';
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

test('an interrupted suspension or resumption keeps the saved memory', async () => {
  const folder = newFolder();
  let driver = openQemu(folder, 'tcg');
  const spec = specOf(1, []);
  const never = new AbortController().signal;
  const saved = join(folder, spec.id, 'memory.state');
  const steps = () =>
    driver as unknown as {
      get(id: string): Promise<Monitor>;
      launch(spec: GuestSpec, signal: AbortSignal, more: string[]): Promise<void>;
    };
  const beginWaking = () => steps().launch(spec, never, loadingArguments);
  const parts = { net: systemNet, clock: systemClock };
  try {
    await driver.start(spec, never);
    await driver.suspend(spec.id, never);
    await beginWaking();
    expect(await driver.power(spec.id)).toBe('off');
    await driver.stop(spec.id, { graceMs: 1_000 });
    expect(fs.existsSync(saved)).toBe(true);
    await beginWaking();
    await serveMemory(await steps().get(spec.id), saved, parts, never);
    await driver.close();
    driver = openQemu(folder, 'tcg');
    expect([await driver.power(spec.id), fs.existsSync(saved)]).toEqual(['off', true]);
    await driver.stop(spec.id, { graceMs: 0 });
    await beginWaking();
    await driver.wake(spec, never);
    expect(await driver.power(spec.id)).toBe('running');

    await saveMemory(await steps().get(spec.id), saved, parts, never);
    await driver.suspend(spec.id, never);
    await driver.wake(spec, never);
    expect([await driver.power(spec.id), fs.existsSync(saved)]).toEqual(['running', false]);
  } finally {
    await driver.remove(spec.id);
    await driver.close();
    fs.rmSync(folder, { recursive: true, force: true });
  }
});

test.each(['running', 'paused'])(
  'the memory that 0.5 left beside a %s guest is discarded',
  async (power) => {
    const folder = newFolder();
    let driver = openQemu(folder, 'tcg');
    const spec = specOf(1, []);
    const saved = join(folder, spec.id, 'memory.state');
    try {
      await driver.start(spec, new AbortController().signal);
      // QEMU still reports a completed transfer after the guest has run again.
      const sink = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() });
      await driver.send(spec.id, sink, {
        signal: new AbortController().signal,
        progress: () => {},
      });
      await driver.resume(spec.id);
      if (power === 'paused') await driver.pause(spec.id);
      await driver.close();
      fs.writeFileSync(saved, 'outdated');
      driver = openQemu(folder, 'tcg');
      expect([await driver.power(spec.id), fs.existsSync(saved)]).toEqual([power, false]);
    } finally {
      await driver.remove(spec.id);
      await driver.close();
      fs.rmSync(folder, { recursive: true, force: true });
    }
  },
);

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

test.each([
  ['this release', {}, devicesMax + 1, 'Detach a volume'],
  ['release 0.3', { places: {} }, 13, 'Hard reboot it'],
])('a full guest of %s keeps its slots when it moves or sleeps', async (_, boot, count, remedy) => {
  const folder = newFolder();
  const servers = new Disks(folder);
  const [source, target] = [openQemu(join(folder, 'a'), 'tcg'), openQemu(join(folder, 'b'), 'tcg')];
  const never = new AbortController().signal;
  const served = await servers.disk(1);
  const diskOf = (number: number) => ({ ...served, id: idOf(2000 + number) });
  const disks = Array.from({ length: count }, (_, at) => diskOf(at));
  // The order of a spec's disks does not matter once they have slots.
  const spec = specOf(1, disks.toReversed());
  const { id } = spec;
  try {
    await source.start({ ...spec, disks: disks.slice(0, -5), ...boot }, never);
    for (const disk of disks.slice(-5)) await source.plugDisk(id, disk);
    await expect(source.plugDisk(id, diskOf(count))).rejects.toThrow(remedy);
    const places = await source.places(id);
    expect(Object.keys(places).filter((name) => name.startsWith('disk-'))).toHaveLength(count);

    const stream = await target.receive({ ...spec, places }, { console: Buffer.alloc(0) });
    await source.send(id, stream, { signal: never, progress: () => {} });
    await target.received(id, never);
    await source.remove(id);
    await target.resume(id);
    await target.suspend(id, never);
    await target.wake(spec, never);
    expect([await target.power(id), await target.places(id)]).toEqual(['running', places]);
  } finally {
    for (const driver of [source, target]) {
      await driver.remove(id);
      await driver.close();
    }
    servers.close();
    fs.rmSync(folder, { recursive: true, force: true });
  }
});
