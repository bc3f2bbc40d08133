/** Reads all devices, and reports replicas that are missing, differ or are misplaced. */

import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import {
  defaultsOf,
  isFailure,
  noObservers,
  silentLogger,
  systemClock,
  systemRandom,
} from '#common';
import { loadMap, viewOf } from '#membership/cluster-map';
import { waitingDevice } from '#quorum';
import type { RingView } from '#ring';
import {
  type BlobInfo,
  blobReadBytesMax,
  connectNode,
  type DeviceService,
  deviceScanEntriesMax,
  type RowKey,
  type ScannedPartition,
  wireSettings,
} from '#wire';
import { dataOf } from '../../../../cli/testbed/test-cluster.ts';
import { untilRepaired } from './storm.ts';
import type { StormMachines } from './storm-machines.ts';

/** Each device's version of each record. */
type Records = Map<string, { readonly hash: number; readonly by: Map<number, string> }>;

export interface ReplicaComparison {
  readonly records: number;
  readonly wrong: readonly string[];
}

/**
 * Unreferenced blobs are still being deleted, device by device. A difference counts only if it
 * remains after another repair round.
 */
export async function compareAllReplicas(machines: StormMachines): Promise<ReplicaComparison> {
  const first = await readCopies(machines);
  if (first.wrong.length === 0) return first;
  await untilRepaired(machines);
  const { records, wrong } = await readCopies(machines);
  return { records, wrong: wrong.filter((one) => first.wrong.includes(one)) };
}

async function readCopies(machines: StormMachines): Promise<ReplicaComparison> {
  const map = loadMap(dataOf(machines.folder, machines.front));
  if (map === undefined) throw new Error('the front has no map');
  const records: Records = new Map();
  for (const { host, port, devices } of map.nodes) {
    const client = connectNode({
      address: { host, port },
      tls: identityOf(machines),
      ringEpoch: map.epoch,
      cluster: map.clusterId,
      client: 'front',
      settings: defaultsOf(wireSettings),
      clock: systemClock,
      random: systemRandom,
      log: silentLogger,
      observers: noObservers,
    });
    for (const id of devices) {
      const device = waitingDevice(client.device(id), () => {});
      await readRows(device, id, records);
      await readBlobs(device, id, records);
    }
    await client.close();
  }
  return { records: records.size, wrong: differencesOf(viewOf(map), records) };
}

function identityOf({ folder }: StormMachines) {
  const read = (name: string) => fs.readFileSync(join(folder, 'secrets', name), 'utf8');
  return {
    authority: read('authority.pem'),
    certificate: read('front.pem'),
    key: read('front.key'),
  };
}

function differencesOf(view: RingView, records: Records): string[] {
  const wrong: string[] = [];
  const bits = Math.log2(view.partitionCount);
  for (const [record, { hash, by }] of records) {
    const owners = view.primaries(hash >>> (32 - bits)).map(({ id }) => id);
    const holders = [...by.keys()].sort((a, b) => a - b);
    if (holders.join() !== owners.toSorted((a, b) => a - b).join())
      wrong.push(`${record} is on ${holders.join()}, belongs on ${owners.join()}`);
    if (new Set(by.values()).size > 1)
      wrong.push(`${record} differs: ${[...by].map((one) => one.join(' ')).join(', ')}`);
  }
  return wrong;
}

function note(
  records: Records,
  record: string,
  hash: number,
  copy: readonly [number, string],
): void {
  const known = records.get(record) ?? { hash, by: new Map() };
  records.set(record, known);
  known.by.set(...copy);
}

async function readRows(device: DeviceService, id: number, records: Records): Promise<void> {
  for (let after: ScannedPartition | undefined, more = true; more;) {
    const { partitions } = await device.survey({
      what: 'partitions',
      from: 0,
      until: 2 ** 32,
      limit: deviceScanEntriesMax,
      ...(after === undefined ? {} : { after }),
    });
    for (const partition of partitions) await readPartition(device, id, partition, records);
    after = partitions.at(-1);
    more = partitions.length === deviceScanEntriesMax;
  }
}

async function readPartition(
  device: DeviceService,
  id: number,
  { table, partition, hash }: ScannedPartition,
  records: Records,
): Promise<void> {
  const of = { table, partition, hash };
  for (let after: string | undefined, more = true; more;) {
    const { versions } = await device.survey({
      what: 'versions',
      of,
      limit: deviceScanEntriesMax,
      ...(after === undefined ? {} : { after }),
    });
    for (const { sort } of versions) {
      const key: RowKey = { ...of, sort };
      const digest = await orBad(() => digestOfRow(device, key));
      note(records, `row ${table} ${partition} ${sort}`, hash, [id, digest]);
    }
    after = versions.at(-1)?.sort;
    more = versions.length === deviceScanEntriesMax;
  }
}

async function digestOfRow(device: DeviceService, key: RowKey): Promise<string> {
  const row = await device.readRow(key, { body: true });
  const { version, deleted, meta, body = Buffer.alloc(0) } = row ?? {};
  const what = JSON.stringify([version, deleted]);
  return digestOf(Buffer.from(what), meta ?? Buffer.alloc(0), body);
}

/** This read may be the first to detect a recent flipped byte, which is then repaired. */
async function orBad<T>(read: () => Promise<T>): Promise<T | 'bad'> {
  try {
    return await read();
  } catch (error) {
    if (isFailure(error, 'corrupt')) return 'bad';
    throw error;
  }
}

async function readBlobs(device: DeviceService, id: number, records: Records): Promise<void> {
  for (let after: { id: string; hash: number } | undefined, more = true; more;) {
    const blobs = await device.listBlobs({
      limit: deviceScanEntriesMax,
      ...(after === undefined ? {} : { after }),
    });
    for (const blob of blobs) {
      const digest = await orBad(() => digestOfBlob(device, blob));
      if (digest !== undefined) note(records, `blob ${blob.id}`, blob.hash, [id, digest]);
    }
    after = blobs.at(-1);
    more = blobs.length === deviceScanEntriesMax;
  }
}

/** Undefined when it was deleted since it was listed. */
async function digestOfBlob(device: DeviceService, blob: BlobInfo): Promise<string | undefined> {
  const sum = createHash('md5');
  try {
    for (let at = 0; at < blob.length; at += blobReadBytesMax)
      sum.update(await device.readBlob(blob, at, blobReadBytesMax));
  } catch (error) {
    if (isFailure(error, 'missing')) return undefined;
    throw error;
  }
  return sum.digest('hex');
}

function digestOf(...parts: readonly Buffer[]): string {
  const sum = createHash('md5');
  for (const part of parts) sum.update(`${part.length} `).update(part);
  return sum.digest('hex');
}
