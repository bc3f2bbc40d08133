/**
 * CPU microseconds per record for the scrub, and for compaction after overwrites: `node
 * storage-node/bench/upkeep-bench.ts [ROWS] [BODY BYTES] [PERCENT OVERWRITTEN] [FOLDER]`.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  createMetrics,
  defaultsOf,
  seededRandom,
  silentLogger,
  systemClock,
  systemDisk,
  systemRandom,
} from '#common';
import { openDevice, storageNodeSettings } from '../index.ts';

const [rows = 12_000, bodyBytes = 4096, percent = 70] = process.argv.slice(2, 5).map(Number);
const folder = mkdtempSync(join(process.argv[5] ?? tmpdir(), 'upkeep-bench-'));
const body = systemRandom.bytes(bodyBytes);
const meta = systemRandom.bytes(150);

async function measure(name: string, work: () => Promise<number>): Promise<void> {
  const cpu = process.cpuUsage();
  const records = await work();
  const used = process.cpuUsage(cpu);
  const each = (used.user + used.system) / records;
  console.log(`${name.padEnd(24)} ${each.toFixed(1).padStart(7)} µs for each of ${records}`);
}

const device = await openDevice({
  folder,
  // Background compaction is disabled.
  settings: {
    ...defaultsOf(storageNodeSettings),
    logFileBytes: (rows * (bodyBytes + 300)) / 6,
    upkeepIdleMs: 3_600_000,
  },
  disk: systemDisk,
  clock: systemClock,
  random: systemRandom,
  log: silentLogger,
  metrics: createMetrics(),
});

async function write(numbers: readonly number[], timeUs: number): Promise<void> {
  let next = 0;
  const lane = async () => {
    for (let i = numbers[next++]; i !== undefined; i = numbers[next++]) {
      const key = { table: 'objects', partition: 'account/container', sort: `image-${i}`, hash: 7 };
      const version = { timeUs, coordinator: 1 };
      await device.acceptRow({ key, version, deleted: false, meta, bytes: bodyBytes, body });
    }
  };
  await Promise.all(Array.from({ length: 32 }, lane));
}

async function checkAll(): Promise<number> {
  let records = 0;
  let after: string | undefined;
  do {
    const where = after === undefined ? {} : { after };
    const reply = await device.survey({ what: 'scrub', bytesMax: 4 * 2 ** 20, ...where });
    records += reply.records;
    after = reply.next;
  } while (after !== undefined);
  return records;
}

try {
  const all = Array.from({ length: rows }, (_, i) => i);
  await write(all, 1);
  const random = seededRandom(1);
  const overwritten = all.filter(() => random.below(100) < percent);
  await measure('write', async () => {
    await write(overwritten, 2);
    return overwritten.length;
  });
  await measure('check', checkAll);
  await measure('check again', checkAll);
  await measure('compact', async () => {
    await device.compactNow();
    return rows;
  });
  await device.close();
} finally {
  rmSync(folder, { recursive: true });
}
