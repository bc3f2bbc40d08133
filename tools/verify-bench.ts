/**
 * The processor time and peak memory of `pileus verify` on one bucket, in one process: `node
 * tools/verify-bench.ts OBJECTS [FOLDER]`. Every tenth object has a blob, and every hundredth of
 * those is lost. The verifier and the cluster client are real. With a folder, so are the three
 * devices. Without one they compute their rows on request, and so need no memory of their own.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { VolumeContents } from '#block-gateway';
import {
  assert,
  createMetrics,
  defaultsOf,
  Failure,
  inParallel,
  noObservers,
  silentLogger,
  systemClock,
  systemDisk,
  systemRandom,
  unlimitedMemory,
} from '#common';
import { createObjectService, objectSettings } from '#objects';
import { absentDevice, clusterSettings, createCluster, KeyHasher } from '#quorum';
import { memoryCursors, replicatorSettings } from '#replicator';
import { Verifier, type VerifyPage } from '#replicator/verify/index';
import { openDevice, storageNodeSettings } from '#storage-node';
import { type DeviceService, emptyDeviceScan, type Row } from '#wire';
import { encodeContainer } from '../objects/rows/container-row.ts';
import { encodeObjectRow } from '../objects/rows/object-row.ts';

const objects = Number(process.argv[2] ?? 100_000);
const folder = process.argv[3] && join(process.argv[3], `verify-bench-${process.pid}`);
const shared = {
  clock: systemClock,
  log: silentLogger,
  observers: noObservers,
  memoryBudget: unlimitedMemory,
  random: systemRandom,
};
const salt = Buffer.alloc(16, 1);
const hasher = new KeyHasher(salt);
const version = { timeUs: 1, coordinator: 1 };
const keyOf = (table: string, partition: string) => ({
  table,
  partition,
  hash: hasher.ofPartition(table, partition),
});
const [account, shard] = [keyOf('container', 'AUTH_p'), keyOf('object', 'c/0')];
const rowOf = (sort: string, meta: Buffer): Row => ({
  sort,
  version,
  meta,
  deleted: false,
  bytes: 0,
  bodyLength: 0,
});
const blobIdOf = (n: number) => n.toString(16).padStart(32, '0');
const isLost = (n: number) => n % 1000 === 0;
const numberOf = (name: string) => Number(name.slice('photos/'.length));

const times = { createdUs: 1, modifiedUs: 1, metadata: {}, system: {} };
const container = { ...times, account: 'AUTH_p', name: 'b', id: 'c', policy: '', shards: 1 };
const bucketRow = rowOf('b', encodeContainer(container, false).meta);

function objectRow(n: number): Row {
  const name = `photos/${String(n).padStart(10, '0')}`;
  const fields = { metadata: {}, headers: {}, system: {}, checksums: {}, modifiedUs: 1 };
  const info = {
    name,
    kind: 'plain',
    size: 1,
    etag: '0'.repeat(32),
    contentType: 'image/jpeg',
    ...fields,
  } as const;
  return rowOf(
    name,
    encodeObjectRow({ info, blobs: n % 10 === 0 ? [{ id: blobIdOf(n), length: 1 }] : [] }),
  );
}

function computedDevice(): DeviceService {
  const aggregate = { rows: 1, bytes: 0, digest: '0'.repeat(16) };
  const sizes = { totalBytes: 0, freeBytes: 0, usedBytes: 0, deadBytes: 0, rows: 0, blobs: 0 };
  return {
    ...absentDevice(new Failure('bug', 'not-computed', 'Verification only reads')),
    status: async () => ({ ...sizes, state: 'ok', quarantined: 0 }),
    survey: async (request) => ({
      ...emptyDeviceScan,
      partitions: 'after' in request ? [] : [{ ...account, aggregate }],
    }),
    aggregate: async () => aggregate,
    readRow: async ({ table, sort }) =>
      table === 'object' ? objectRow(numberOf(sort)) : undefined,
    scanRows: async ({ table, from, limit }) => {
      if (table !== 'object')
        return { rows: table === 'container' ? [bucketRow] : [], more: false, aggregate };
      const first = from ? numberOf(from) + 1 : 0;
      const length = Math.min(limit, objects - first);
      const rows = Array.from({ length }, (_, at) => objectRow(first + at));
      return { rows, more: first + length < objects, aggregate };
    },
    statBlob: async ({ id, hash }) =>
      isLost(Number.parseInt(id, 16)) ? undefined : { id, hash, length: 1 },
    readBlob: async () => Buffer.alloc(1),
  };
}

async function diskDevice(path: string) {
  const settings = { ...defaultsOf(storageNodeSettings), reserveBytes: 0 };
  const device = await openDevice({
    ...shared,
    folder: path,
    settings,
    disk: systemDisk,
    metrics: createMetrics(),
  });
  const accept = (key: typeof shard, row: Row) =>
    device.acceptRow({ ...row, key: { ...key, sort: row.sort }, body: Buffer.alloc(0) });
  await accept(account, bucketRow);
  await inParallel([...Array(objects).keys()], 500, async (n) => {
    const id = blobIdOf(n);
    if (n % 10 === 0 && !isLost(n))
      await device.putBlob({ id, hash: hasher.ofBlob(id) }, [Buffer.alloc(1)], {});
    await accept(shard, objectRow(n));
  });
  return device;
}

const ids = [0, 1, 2];
const disks = folder ? await Promise.all(ids.map((id) => diskDevice(join(folder, `d${id}`)))) : [];
const devices = new Map(ids.map((id) => [id, disks[id] ?? computedDevice()]));
const primaries = ids.map((id) => ({ id }));
const ring = {
  partitionCount: 1,
  partitionOf: () => 0,
  primaries: () => primaries,
  handoffs: () => [],
};
const connect = () =>
  createCluster({
    ...shared,
    ring,
    devices,
    salt,
    coordinator: 1,
    settings: defaultsOf(clusterSettings),
    metrics: createMetrics(),
  });
const cluster = connect();
const service = createObjectService({
  ...cluster,
  clock: systemClock,
  random: systemRandom,
  log: silentLogger,
  observers: noObservers,
  memoryBudget: unlimitedMemory,
  settings: defaultsOf(objectSettings),
});
const verifier = await Verifier.open({
  membership: { view: ring, devices },
  cluster,
  objects: service,
  openRemains: connect,
  readVolumes: (store) => new VolumeContents(store),
  hasher,
  names: { project: async (id) => id, images: async () => new Map() },
  openSources: async () => ({ versions: [], volumes: async () => [] }),
  holdBucket: 'volumes',
  clock: systemClock,
  settings: defaultsOf(replicatorSettings),
  cursors: memoryCursors(),
  program: 'bench',
  ringName: () => 'ring',
  suspicions: () => [],
  raiseSuspicion: () => {},
  isPaused: () => false,
});

try {
  const before = process.cpuUsage();
  let page: VerifyPage | undefined;
  do {
    page = await verifier.verify({ after: page?.next }, () => {});
    assert(
      page.findings.every(({ key = '' }) => isLost(numberOf(key))),
      'only lost objects are named',
    );
  } while (page.next !== undefined);
  const { user, system } = process.cpuUsage(before);
  const { counts } = page;
  assert(counts.objects === objects && counts.lost === Math.ceil(objects / 1000), 'all are found');
  const time = `${((user + system) / 1e6).toFixed(1)} s of CPU, ${((user + system) / objects).toFixed(1)} µs each`;
  console.log(
    `${objects} objects, ${counts.lost} lost: ${time}; peak memory ${Math.round(process.resourceUsage().maxRSS / 1024)} MiB`,
  );
} finally {
  await service.close();
  await cluster.close();
  await Promise.all(disks.map((device) => device.close()));
  if (folder) rmSync(folder, { recursive: true });
}
