/** Digests and validation of device scans, shared by disk and in-memory devices. */
import {
  type BlobKey,
  type DeviceScanRequest,
  deviceScanContentBytesMax,
  deviceScanEntriesMax,
  digestBytes,
  digestsMax,
  purgedRowsMax,
  type Version,
} from '#wire';
import { checkPartition, checkRowKey, checkVersion, sortBytesMax } from './checks.ts';
import { addLanes, type DigestLanes, lanesOfBlob, lanesOfRow } from './digest.ts';
import { badRequest } from './failures.ts';
import { finishMix, mixText } from './mixing.ts';

export type RequestOf<What extends DeviceScanRequest['what']> = Extract<
  DeviceScanRequest,
  { what: What }
>;

const powerMax = 31;
const scrubBytesMax = 64 * 1024 * 1024;
/** The ID length of a replicated blob. Fragment IDs are longer. */
const wholeIdDigits = 32;
const bucketSeed = 0x1b56c4e9;

/** Maps a sort key to one of 2^power buckets (docs/formats/device-index.md). */
export function bucketOf(sort: string, power: number): number {
  return shareOf(finishMix(mixText(bucketSeed, sort), sort.length), power);
}

export function shareOf(hash: number, power: number): number {
  return power === 0 ? 0 : hash >>> (32 - power);
}

export function firstHashOf(share: number, power: number): number {
  return share * 2 ** (32 - power);
}

/** One digest for each partition or bucket, in wire format. */
export class DigestTable {
  readonly bytes: Buffer;
  private readonly first: number;
  private readonly step: number;

  constructor(first: number, count: number, kinds: 1 | 2) {
    this.first = first;
    this.step = digestBytes * kinds;
    this.bytes = Buffer.alloc(count * this.step);
  }

  addRow(share: number, sort: string, version: Version): void {
    this.add(share, 0, lanesOfRow(sort, version));
  }

  addRows(share: number, sums: DigestLanes): void {
    this.add(share, 0, sums);
  }

  /** Fragments are excluded, since no two devices hold the same ones. */
  addBlob(share: number, key: BlobKey): void {
    if (key.id.length > wholeIdDigits) return;
    this.add(share, digestBytes, lanesOfBlob(key.id));
  }

  private add(share: number, skip: number, lanes: DigestLanes): void {
    const at = (share - this.first) * this.step + skip;
    if (at >= 0 && at + digestBytes <= this.bytes.length) addLanes(this.bytes, at, lanes);
  }
}

export function checkDeviceScan(request: DeviceScanRequest): void {
  if (request.what === 'digests') {
    checkWhole(request.power, powerMax, 'power');
    checkWhole(request.count, digestsMax, 'count');
    checkWhole(request.first, 2 ** request.power - request.count, 'first');
    if (request.within !== undefined) checkName(request.within);
    return;
  }
  if (request.what === 'refilled' || request.what === 'rebuilt' || request.what === 'feed-stop')
    return;
  if (request.what === 'feed' && !/^[0-9a-f]{1,32}$/.test(request.newId))
    throw badRequest('The feed ID must be 1 to 32 hex digits', { name: 'newId' });
  if (request.what === 'forget') {
    checkWhole(request.rows.length, purgedRowsMax, 'rows');
    for (const { key, version } of request.rows) {
      checkRowKey(key);
      checkVersion(version);
    }
    return;
  }
  if (request.what === 'scrub') checkWhole(request.bytesMax, scrubBytesMax, 'bytesMax');
  else checkWhole(request.limit, deviceScanEntriesMax, 'limit');
  if (request.what === 'partitions') {
    checkWhole(request.from, 2 ** 32, 'from');
    checkWhole(request.until, 2 ** 32, 'until');
    if (request.after !== undefined) checkName(request.after);
    return;
  }
  if (request.after !== undefined && request.after.length > 2 * sortBytesMax)
    throw badRequest('The survey marker is too long', { name: 'after' });
  if (request.what !== 'versions') return;
  checkName(request.of);
  checkWhole(request.power ?? 0, powerMax, 'power');
  checkWhole(request.contentBytesMax ?? 0, deviceScanContentBytesMax, 'contentBytesMax');
  if ((request.buckets?.length ?? 0) > digestsMax) throw badRequest('Too many survey buckets', {});
}

function checkName(name: { table: string; partition: string; hash: number }): void {
  checkPartition(name.table, name.partition, name.hash);
}

function checkWhole(value: number, most: number, name: string): void {
  if (!Number.isInteger(value) || value < 0 || value > most)
    throw badRequest(`Survey parameter ${name} must be an integer from 0 to ${most}`, {
      name,
      value,
    });
}
