/**
 * Compares the refill of a replaced disk with plain writes of the same data, and measures client
 * latency during both. Objects average 90 KiB; the rounds are interleaved.
 *
 * Usage: `node replicator/devices/bench/refill-bench.ts [objects] [folder] [bytes per second]`
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import {
  createMetrics,
  defaultsOf,
  silentLogger,
  systemClock,
  systemDisk,
  systemRandom,
} from '#common';
import { type DeviceStore, openDevice, storageNodeSettings } from '#storage-node';
import type { RowWrite } from '#wire';
import { createReplicator, memoryCursors, replicatorSettings } from '../../index.ts';

const objects = Number(process.argv[2] ?? 5000);
const folder = process.argv[3] ?? '/tmp/pileus-refill-bench';
const copyBytesPerSecond = Number(process.argv[4] ?? 10_000 * 1024 * 1024);
const rounds = 2;
const kibibyte = 1024;
/** Object sizes and their percentages. Objects of up to 16 KiB are stored in their rows. */
const sizes = [
  ...Array.from({ length: 60 }, () => 4 * kibibyte),
  ...Array.from({ length: 30 }, () => 64 * kibibyte),
  ...Array.from({ length: 9 }, () => 256 * kibibyte),
  4096 * kibibyte,
];
const content = Buffer.alloc(4096 * kibibyte, 'pileus');

const hashOf = (at: number) => Math.imul(at, 0x9e3779b1) >>> 0;

function rowAt(at: number): RowWrite {
  const partition = `container-${at % 16}/0`;
  const key = { table: 'object', partition, sort: `object-${at}`, hash: hashOf(at % 16) };
  const bytes = sizes[at % 100] ?? 0;
  const body = bytes > 16 * kibibyte ? Buffer.alloc(0) : content.subarray(0, bytes);
  const version = { timeUs: at + 1, coordinator: 1 };
  return { key, version, deleted: false, meta: Buffer.alloc(200, 1), bytes, body };
}

async function put(device: DeviceStore, at: number): Promise<void> {
  const row = rowAt(at);
  if (row.body.length === 0) {
    const key = { id: at.toString(16).padStart(32, '0'), hash: hashOf(at) };
    await device.putBlob(key, [content.subarray(0, row.bytes)], {});
  }
  await device.acceptRow(row);
}

async function fill(device: DeviceStore): Promise<void> {
  let next = 0;
  const lane = async () => {
    while (next < objects) await put(device, next++);
  };
  await Promise.all(Array.from({ length: 32 }, lane));
}

function open(name: string, replaced = false): Promise<DeviceStore> {
  const settings = { ...defaultsOf(storageNodeSettings), reserveBytes: 0 };
  const around = { disk: systemDisk, clock: systemClock, random: systemRandom, log: silentLogger };
  const where = { folder: join(folder, name), settings, replaced };
  return openDevice({ ...where, ...around, metrics: createMetrics() });
}

/** Runs `work` while a client uses small rows 100 times a second, and reports both timings. */
async function beside(client: DeviceStore, what: string, work: () => Promise<unknown>) {
  const took: number[] = [];
  const stop = new AbortController();
  const asking = (async () => {
    for (let at = 0; !stop.signal.aborted; at++) {
      const startedMs = performance.now();
      const { key, ...rest } = rowAt((at * 100) % objects);
      if (at % 4 > 0) await client.readRow(key, { body: true });
      else await client.acceptRow({ ...rest, key: { ...key, partition: 'client' } });
      took.push(performance.now() - startedMs);
      await systemClock.sleep(10);
    }
  })();
  const startedMs = performance.now();
  const cpu = process.cpuUsage();
  await work();
  const seconds = (performance.now() - startedMs) / 1000;
  const { user, system } = process.cpuUsage(cpu);
  stop.abort();
  await asking;
  took.sort((a, b) => a - b);
  const at = (share: number) => (took[Math.floor(took.length * share)] ?? 0).toFixed(2);
  const bytes = Array.from({ length: objects }, (_, i) => sizes[i % 100] ?? 0).reduce(
    (a, b) => a + b,
  );
  const rates = `${Math.round(objects / seconds)} objects/s, ${(bytes / seconds / 2 ** 20).toFixed(0)} MiB/s, ${((user + system) / 1000 / objects).toFixed(3)} ms of CPU each; `;
  process.stdout.write(
    `${what.padEnd(10)} ${seconds.toFixed(1)} s, ${what === 'quiet' ? '' : rates}a client's p50 ${at(0.5)}, p99 ${at(0.99)} ms\n`,
  );
}

rmSync(folder, { recursive: true, force: true });
const [one, two] = await Promise.all([open('one'), open('two')]);
await fill(one);
await fill(two);
for (let round = 0; round < rounds; round++) {
  await beside(one, 'quiet', () => systemClock.sleep(5000));
  const written = await open('written');
  await beside(one, 'written', () => fill(written));
  await written.close();
  rmSync(join(folder, 'written'), { recursive: true });
  const refilled = await open('refilled', true);
  const replicator = createReplicator({
    ring: { partitionCount: 1024, primaries: () => [{ id: 0 }, { id: 1 }, { id: 2 }] },
    devices: new Map([one, two, refilled].map((device, at) => [at, device])),
    cursors: memoryCursors(),
    clock: systemClock,
    settings: { ...defaultsOf(replicatorSettings), enabled: false, copyBytesPerSecond },
    log: silentLogger,
    metrics: createMetrics(),
  });
  await beside(one, 'refilled', () => replicator.repairOnce());
  await replicator.close();
  await refilled.close();
  rmSync(join(folder, 'refilled'), { recursive: true });
}
for (const device of [one, two]) await device.close();
rmSync(folder, { recursive: true });
