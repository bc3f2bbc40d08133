/** The in-memory device's answers to device scans. */

import { compareUtf8 } from '#common';
import {
  type DeviceScanReply,
  type DeviceScanRequest,
  emptyDeviceScan,
  purgeFenceScope,
  type Quarantined,
  type ScannedVersion,
} from '#wire';
import { bucketOf, DigestTable, type RequestOf, shareOf } from '../device-scan.ts';
import { decidePurge } from '../register.ts';
import type { MemoryBlobs } from './memory-blobs.ts';
import type { MemoryRows } from './memory-rows.ts';

export function scanMemoryDevice(
  rows: MemoryRows,
  blobs: MemoryBlobs,
  request: DeviceScanRequest,
): DeviceScanReply {
  switch (request.what) {
    case 'digests':
      return { ...emptyDeviceScan, digests: digestsOf(rows, blobs, request) };
    case 'partitions':
      return partitionsOf(rows, request);
    case 'versions':
      return versionsOf(rows, request);
    case 'quarantined': {
      const all = quarantinedOf(rows, blobs);
      const from = Number(request.after ?? 0);
      const next = from + request.limit;
      const page = { ...emptyDeviceScan, quarantined: all.slice(from, next) };
      return all.length > next ? { ...page, next: String(next) } : page;
    }
    case 'fences':
      return { ...emptyDeviceScan, fences: blobs.listFences(request.after, request.limit) };
    // Simulated corruption is known immediately, and the caller clears the refill flag.
    case 'scrub':
    case 'refilled':
    case 'rebuilt':
      return emptyDeviceScan;
    case 'feed':
      return { ...emptyDeviceScan, feed: rows.feed.read(request) };
    case 'feed-stop':
      rows.feed.stop();
      return emptyDeviceScan;
    case 'forget':
      return { ...emptyDeviceScan, records: purge(rows, blobs, request) };
  }
}

function purge(rows: MemoryRows, blobs: MemoryBlobs, request: RequestOf<'forget'>): number {
  let records = 0;
  for (const { key, version } of request.rows) {
    const register = rows.find(key);
    const { row } = register ?? {};
    if (register === undefined || row === undefined || register.corrupt) continue;
    const state = { accepted: row.version, promised: register.promised };
    const forgottenUs = decidePurge(state, version, row.deleted);
    if (forgottenUs === undefined) continue;
    if (forgottenUs > 0) blobs.raiseFence(purgeFenceScope, forgottenUs);
    rows.forget(key, register);
    records += 1;
  }
  return records;
}

function digestsOf(rows: MemoryRows, blobs: MemoryBlobs, request: RequestOf<'digests'>): Buffer {
  const { power, first, count, within } = request;
  const table = new DigestTable(first, count, within === undefined ? 2 : 1);
  if (within !== undefined) {
    for (const { sort, version } of rows.versions(within.table, within.partition))
      table.addRow(bucketOf(sort, power), sort, version);
    return table.bytes;
  }
  for (const { hash, sums } of rows.names()) table.addRows(shareOf(hash, power), sums);
  for (const key of blobs.good()) table.addBlob(shareOf(key.hash, power), key);
  return table.bytes;
}

function partitionsOf(rows: MemoryRows, request: RequestOf<'partitions'>): DeviceScanReply {
  const { from, until, after, limit } = request;
  const orderOf = (name: { hash: number; table: string; partition: string }) =>
    `${name.hash.toString(16).padStart(8, '0')}${name.table}\0${name.partition.length.toString(16).padStart(4, '0')}${name.partition}`;
  const matching = rows
    .names()
    .filter(({ hash }) => hash >= from && hash < until)
    .map((name) => ({ name, order: orderOf(name) }))
    .filter(({ order }) => after === undefined || compareUtf8(order, orderOf(after)) > 0)
    .sort((a, b) => compareUtf8(a.order, b.order));
  const partitions = matching.slice(0, limit).map(({ name: { table, partition, hash } }) => ({
    table,
    partition,
    hash,
    aggregate: rows.aggregate(table, partition),
  }));
  return matching.length > limit
    ? { ...emptyDeviceScan, partitions, next: matching[limit - 1]?.order ?? '' }
    : { ...emptyDeviceScan, partitions };
}

function versionsOf(rows: MemoryRows, request: RequestOf<'versions'>): DeviceScanReply {
  const { of, after, limit, power = 0, buckets, contentBytesMax } = request;
  const selected = buckets === undefined ? undefined : new Set(buckets);
  const bytesMax = contentBytesMax ?? Number.POSITIVE_INFINITY;
  const versions: ScannedVersion[] = [];
  let bytes = 0;
  for (const entry of rows.versions(of.table, of.partition, after)) {
    if (selected !== undefined && !selected.has(bucketOf(entry.sort, power))) continue;
    if (versions.length === limit || bytes >= bytesMax)
      return { ...emptyDeviceScan, versions, bytes, next: versions.at(-1)?.sort ?? '' };
    const register = rows.find({ ...of, sort: entry.sort });
    const row = contentBytesMax !== undefined && register?.corrupt === false && register.row;
    versions.push(row ? { ...entry, row } : entry);
    bytes += rows.lengthOf(of.table, of.partition, entry.sort);
  }
  return { ...emptyDeviceScan, versions, bytes };
}

function quarantinedOf(rows: MemoryRows, blobs: MemoryBlobs): Quarantined[] {
  return [...rows.bad().map((row) => ({ row })), ...blobs.bad().map((blob) => ({ blob }))];
}
