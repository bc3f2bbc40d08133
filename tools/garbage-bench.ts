/**
 * The processor time of garbage collection on three disk devices in one process: `node
 * tools/garbage-bench.ts OBJECTS FOLDER`. Every tenth object has a blob. After the passes, a fifth
 * of the objects are deleted and their tombstones purged.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import {
  createMetrics,
  defaultsOf,
  inParallel,
  randomHex,
  silentLogger,
  systemClock,
  systemDisk,
  systemRandom,
} from '#common';
import { objectReferrers } from '#objects';
import { createReplicator, memoryCursors, replicatorSettings } from '#replicator';
import { openDevice, storageNodeSettings } from '#storage-node';
import { encodeObjectRow } from '../objects/rows/object-row.ts';

const objects = Number(process.argv[2] ?? 100_000);
const folder = join(process.argv[3] ?? '.', `garbage-bench-${process.pid}`);
const parts = { clock: systemClock, log: silentLogger };
const nothing = Buffer.alloc(0);
const hashOf = (n: number) => Math.imul(n, 0x9e3779b1) >>> 0;

const devices = await Promise.all(
  [0, 1, 2].map((device) =>
    openDevice({
      ...parts,
      folder: join(folder, `d${device}`),
      settings: { ...defaultsOf(storageNodeSettings), reserveBytes: 0 },
      disk: systemDisk,
      random: systemRandom,
      metrics: createMetrics(),
    }),
  ),
);

async function write(n: number, deleted: boolean): Promise<void> {
  const blobs = n % 10 === 0 && !deleted ? [{ id: randomHex(systemRandom, 16), length: 1 }] : [];
  const name = `photos/2026/${String(n).padStart(9, '0')}.jpg`;
  const fields = { metadata: {}, headers: {}, system: {}, checksums: { crc32: 'AAAAAA==' } };
  const info = { ...fields, name, size: 1, etag: '0'.repeat(32), contentType: 'image/jpeg' };
  const row = { info: { ...info, kind: 'plain', modifiedUs: 1 }, blobs } as const;
  const shard = Math.floor(n / 20_000);
  const key = { table: 'object', partition: `c/${shard}`, sort: name, hash: hashOf(shard) };
  const version = { timeUs: deleted ? 2 : 1, coordinator: 1 };
  const meta = deleted ? nothing : encodeObjectRow(row);
  await Promise.all(
    devices.flatMap((device) => [
      device.acceptRow({ key, version, deleted, meta, bytes: 0, body: nothing }),
      ...blobs.map(({ id }) => device.putBlob({ id, hash: hashOf(n) }, [Buffer.alloc(1)], {})),
    ]),
  );
}

const replicator = createReplicator({
  ...parts,
  ring: { partitionCount: 1024, primaries: () => [{ id: 0 }, { id: 1 }, { id: 2 }] },
  devices: new Map(devices.entries()),
  cursors: memoryCursors(),
  scratch: { disk: systemDisk, path: join(folder, 'garbage') },
  referrers: objectReferrers,
  metrics: createMetrics(),
  settings: {
    ...defaultsOf(replicatorSettings),
    enabled: false,
    reclaimRestRatio: 0,
    tombstoneSettleMs: 0,
  },
});

async function measure(what: string, count: number): Promise<void> {
  const [before, startedMs] = [process.cpuUsage(), systemClock.monotonicMs()];
  await replicator.reclaimOnce();
  const { user, system } = process.cpuUsage(before);
  const tookUs = (systemClock.monotonicMs() - startedMs) * 1000;
  const { reclaim, forgottenRows } = replicator.status();
  const each = (us: number) => `${(us / count).toFixed(1)} µs`;
  const outcome = reclaim.blocked ?? `${reclaim.suspects} suspects, ${forgottenRows} purged`;
  console.log(`${what}: ${each(user + system)} of CPU, ${each(tookUs)} elapsed; ${outcome}`);
}

const numbers = Array.from({ length: objects }, (_, n) => n);
try {
  await inParallel(numbers, 500, (n) => write(n, false));
  for (let pass = 0; pass < 3; pass++) await measure('a pass, per object', objects);
  await inParallel(numbers.slice(0, objects / 5), 500, (n) => write(n, true));
  await measure('a pass that purges, per tombstone', objects / 5);
} finally {
  await replicator.close();
  await Promise.all(devices.map((device) => device.close()));
  rmSync(folder, { recursive: true });
}
