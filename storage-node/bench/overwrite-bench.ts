/**
 * Write amplification and rejected writes on a nearly full device under random overwrites: `node
 * storage-node/bench/overwrite-bench.ts [MiB] [percent full] [folder]`.
 */
import { existsSync, readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import {
  createMetrics,
  type Disk,
  defaultsOf,
  isFailure,
  seededRandom,
  silentLogger,
  systemClock,
  systemDisk,
  systemRandom,
} from '#common';
import { openDevice, storageNodeSettings } from '../index.ts';

const mebibyte = 2 ** 20;
const totalBytes = Number(process.argv[2] ?? 1024) * mebibyte;
const fullness = Number(process.argv[3] ?? 80) / 100;
const folder = process.argv[4] ?? '/tmp/pileus-overwrite-bench';
const bodyBytes = 65_536;
const reserveBytes = totalBytes / 32;
const rounds = 3;

let loggedBytes = 0;
const open: Disk['open'] = async (path, mode) => {
  const file = await systemDisk.open(path, mode);
  if (!path.endsWith('.log')) return file;
  const write: typeof file.write = (chunks, position) => {
    // Zero-filling ahead of the tail is not counted.
    const isZeroes = chunks.every((chunk) => chunk[0] === 0);
    if (!isZeroes) for (const chunk of chunks) loggedBytes += chunk.length;
    return file.write(chunks, position);
  };
  return Object.assign(Object.create(file), { write });
};
const log = join(folder, 'log');
const space = async () => {
  const sizes = existsSync(log)
    ? readdirSync(log).map(
        (name) => statSync(join(log, name), { throwIfNoEntry: false })?.size ?? 0,
      )
    : [];
  const usedBytes = sizes.reduce((sum, size) => sum + size, 0);
  return { totalBytes, freeBytes: Math.max(0, totalBytes - usedBytes) };
};
const disk: Disk = { ...systemDisk, open, space };

rmSync(folder, { recursive: true, force: true });
const settings = {
  ...defaultsOf(storageNodeSettings),
  reserveBytes,
  logFileBytes: totalBytes / 64,
  checkpointBytes: totalBytes / 64,
};
const around = { clock: systemClock, random: systemRandom, log: silentLogger };
const device = await openDevice({ folder, settings, disk, metrics: createMetrics(), ...around });
const rows = Math.floor(((totalBytes - reserveBytes) * fullness) / bodyBytes);
const random = seededRandom(1);
const body = Buffer.alloc(bodyBytes, 'pileus');
let timeUs = 0;
let refused = 0;
const write = async (at: number) => {
  timeUs += 1;
  const key = { table: 'object', partition: `p${at % 64}`, sort: `${at}`, hash: at % 64 };
  const row = { key, version: { timeUs, coordinator: 1 }, deleted: false };
  for (;;) {
    try {
      await device.acceptRow({ ...row, meta: Buffer.alloc(200, 1), bytes: bodyBytes, body });
      return;
    } catch (error) {
      if (!isFailure(error, 'busy')) throw error;
      refused += 1;
      await systemClock.sleep(10);
    }
  }
};
const lanes = async (count: number, next: () => number) => {
  let left = count;
  const lane = async () => {
    while (left-- > 0) await write(next());
  };
  await Promise.all(Array.from({ length: 16 }, lane));
};
let at = 0;
await lanes(rows, () => at++);
for (let round = 1; round <= rounds; round++) {
  loggedBytes = 0;
  refused = 0;
  const startedMs = performance.now();
  await lanes(rows, () => random.below(rows));
  const seconds = (performance.now() - startedMs) / 1000;
  const written = rows * bodyBytes;
  process.stdout.write(
    `round ${round}: ${(loggedBytes / written).toFixed(2)} bytes logged for each written, ${(written / seconds / mebibyte).toFixed(0)} MiB/s, ${refused} times refused\n`,
  );
}
await device.close();
rmSync(folder, { recursive: true });
