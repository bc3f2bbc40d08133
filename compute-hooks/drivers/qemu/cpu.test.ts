/** CPU settings and migration between different processors, with real QEMU processes. */
// @needs root servers
import { randomUUID } from 'node:crypto';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { silentLogger, systemClock, systemNet } from '#common';
import { recordedCpu } from '../compatibility.ts';
import type { GuestSpec } from '../driver.ts';
import type { CpuSettings } from './cpu.ts';
import { Qemu } from './qemu.ts';

const spec: GuestSpec = {
  id: randomUUID(),
  name: 'web',
  vcpus: 2,
  memoryMib: 16,
  disks: [],
  ports: [],
  configDrive: undefined,
};
const { signal } = new AbortController();
const hosts: Qemu[] = [];
let folder: string;

beforeEach(() => {
  folder = fs.mkdtempSync(join(tmpdir(), 'pileus-cpu-'));
  fs.chmodSync(folder, 0o755);
});
afterEach(async () => {
  for (const host of hosts.splice(0)) {
    await host.remove(spec.id);
    await host.close();
  }
  fs.rmSync(folder, { recursive: true });
});

/** A script stands for the host's processor: it replaces `-cpu max` with a named model. */
function hostWith(name: string, processor: string, cpu: Partial<CpuSettings> = {}): Qemu {
  const program = join(folder, `${hosts.length}.sh`);
  const script = `#!/bin/sh\nfor word; do shift; [ "$word" = max ] && word=${processor}; set -- "$@" "$word"; done\nexec qemu-system-x86_64 "$@"\n`;
  fs.writeFileSync(program, script, { mode: 0o755 });
  const host = new Qemu({
    folder: join(folder, name),
    program,
    accelerator: 'tcg',
    cpu: { cpuMode: 'host-model', cpuModels: [], cpuModelExtraFlags: [], ...cpu },
    consoleBytesMax: 65_536,
    net: systemNet,
    clock: systemClock,
    log: silentLogger,
  });
  hosts.push(host);
  return host;
}

async function migrate(from: Qemu, to: Qemu): Promise<void> {
  const places = await from.places(spec.id);
  const stream = await to.receive({ ...spec, places }, { console: Buffer.alloc(0) });
  await from.send(spec.id, stream, { signal, progress: () => {} });
  await to.received(spec.id, signal);
  await from.remove(spec.id);
  await to.resume(spec.id);
}

const cpuOn = async (host: Qemu) => recordedCpu(await host.places(spec.id));

test('an older processor refuses a live migration and a resume, and the guest survives both', async () => {
  const newer = hostWith('a', 'Haswell');
  await newer.start(spec, signal);
  await expect(migrate(newer, hostWith('b', 'Nehalem'))).rejects.toThrow(/features .*movbe/);
  expect(await newer.power(spec.id)).toBe('running');
  await newer.suspend(spec.id, signal);
  await expect(hostWith('a', 'Nehalem').wake(spec, signal)).rejects.toThrow(/features .*movbe/);
  await newer.wake(spec, signal);
  expect(await newer.power(spec.id)).toBe('running');
});

test('a guest boots with the first model that has its required features, and keeps that CPU on another host', async () => {
  const custom = hostWith('a', 'max', {
    cpuMode: 'custom',
    cpuModels: ['Nehalem', 'Westmere'],
    cpuModelExtraFlags: ['movbe', '-popcnt'],
  });
  await custom.start({ ...spec, cpuFeatures: ['aes'] }, signal);
  const booted = await cpuOn(custom);
  expect(booted?.type).toBe('Westmere');
  expect(booted?.features.filter((name) => /movbe|popcnt|avx/.test(name))).toEqual(['movbe']);
  const other = hostWith('b', 'max');
  await migrate(custom, other);
  expect(await cpuOn(other)).toEqual(booted);
});

test.each<[Partial<CpuSettings>, RegExp]>([
  [{ cpuMode: 'custom' }, /cpuModels is empty/],
  [{ cpuMode: 'custom', cpuModels: ['Skylake-Server'] }, /host does not have .*avx512f/],
  [{ cpuModelExtraFlags: ['warp'] }, /warp/],
])('reports the unusable settings %j', async (settings, problem) => {
  expect((await hostWith('a', 'max', settings).facts()).problem).toMatch(problem);
});
