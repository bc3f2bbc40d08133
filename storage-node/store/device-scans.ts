/** Answers device scans from the index, in pages so that they do not block requests. */

import { afterPrefix, type Gate } from '#common';
import {
  type DeviceScanReply,
  type DeviceScanRequest,
  emptyDeviceScan,
  type PartitionName,
  type Quarantined,
  type ScannedPartition,
  type ScannedVersion,
} from '#wire';
import { bucketOf, DigestTable, firstHashOf, type RequestOf, shareOf } from '../device-scan.ts';
import { aggregateOf } from '../digest.ts';
import { decodeAggregate } from '../index/aggregate-entry.ts';
import type { DeviceFeed } from '../index/change-feed.ts';
import type { IndexEntry, IndexStore } from '../index/index-store.ts';
import {
  aggregateKey,
  blobKeyOf,
  fenceKey,
  hashFloor,
  nameOfAggregate,
  partitionPrefix,
  quarantineKey,
  rowKeyOf,
} from '../index/keys.ts';
import type { BadSectors } from './bad-sectors.ts';
import { isLostText } from './blobs/blob-state.ts';
import type { RefillMark } from './refill-mark.ts';
import type { RowPurger } from './row-purger.ts';
import type { ListedRow, RowContents } from './rows/row-contents.ts';
import { RowEntries, sumOfKey } from './rows/row-entry.ts';
import type { Scrub } from './scrub.ts';

export interface DeviceScanParts {
  readonly index: IndexStore;
  readonly quarantinedCount: () => number;
  readonly scans: Gate;
  /** Entered before `scans`, so that a listing waits for one page, not for all of repair. */
  readonly surveys: Gate;
  readonly contents: RowContents;
  readonly scrub: Scrub;
  readonly badSectors: BadSectors;
  readonly feed: DeviceFeed;
  readonly purger: RowPurger;
  readonly onIndexDamage: () => void;
  readonly refill: RefillMark;
}

interface Range {
  readonly from: string;
  readonly afterFrom?: boolean;
  readonly until: string;
  readonly limit?: number;
}

interface RowsRange {
  readonly of: PartitionName;
  readonly after?: string | undefined;
  readonly entries: number;
}

const pageEntries = 2000;
/** Fewer entries per page when rows include their content. */
const contentEntries = 200;

/** A small query reads no more entries than it returns. */
const pageFor = (limit: number): number => Math.max(1, Math.min(limit, pageEntries));

export class DeviceScans {
  private readonly parts: DeviceScanParts;
  /**
   * A scan has found the quarantine empty, so the frequent polls of the quarantine can rely on the
   * ledger's count.
   */
  private isCountConfirmed = false;

  constructor(parts: DeviceScanParts) {
    this.parts = parts;
  }

  async answer(request: DeviceScanRequest): Promise<DeviceScanReply> {
    switch (request.what) {
      case 'digests':
        return { ...emptyDeviceScan, digests: await this.digests(request) };
      case 'partitions':
        return this.partitions(request);
      case 'versions':
        return this.versions(request);
      case 'quarantined':
        return this.quarantined(request);
      case 'fences':
        return this.fences(request);
      case 'scrub':
        return this.parts.scrub.step(request.after, request.bytesMax);
      case 'feed':
        return this.parts.feed.read(request);
      case 'feed-stop':
        await this.parts.feed.stop();
        return emptyDeviceScan;
      case 'refilled':
        await this.parts.refill.end();
        return emptyDeviceScan;
      case 'rebuilt':
        await this.parts.refill.endRebuild();
        return emptyDeviceScan;
      case 'forget':
        return { ...emptyDeviceScan, records: await this.parts.purger.purge(request.rows) };
    }
  }

  private async digests(request: RequestOf<'digests'>): Promise<Buffer> {
    const { power, first, count, within } = request;
    const table = new DigestTable(first, count, within === undefined ? 2 : 1);
    if (within !== undefined) {
      await this.eachRow({ of: within, entries: pageEntries }, ({ sort, state }) => {
        table.addRow(bucketOf(sort, power), sort, state.version);
        return true;
      });
      return table.bytes;
    }
    const from = firstHashOf(first, power);
    const until = firstHashOf(first + count, power);
    await this.each({ from: `ar${hashFloor(from)}`, until: `ar${hashFloor(until)}` }, (entries) => {
      for (const [name, text] of entries)
        table.addRows(shareOf(nameOfAggregate(name).hash, power), decodeAggregate(text));
      return true;
    });
    await this.each({ from: `b${hashFloor(from)}`, until: `b${hashFloor(until)}` }, (entries) => {
      for (const [name, text] of entries) {
        const key = blobKeyOf(name);
        if (!isLostText(text)) table.addBlob(shareOf(key.hash, power), key);
      }
      return true;
    });
    return table.bytes;
  }

  private async partitions(request: RequestOf<'partitions'>): Promise<DeviceScanReply> {
    const { after, limit } = request;
    const partitions: ScannedPartition[] = [];
    const last = after && aggregateKey(partitionPrefix(after.table, after.partition, after.hash));
    const until = `ar${hashFloor(request.until)}`;
    const from = last ?? `ar${hashFloor(request.from)}`;
    let next: string | undefined;
    const range = { from, afterFrom: last !== undefined, until, limit: pageFor(limit) };
    await this.each(range, (entries) => {
      for (const [name, text] of entries) {
        if (partitions.length === limit) return false;
        next = name;
        partitions.push({
          ...nameOfAggregate(name),
          aggregate: aggregateOf(decodeAggregate(text)),
        });
      }
      return partitions.length < limit;
    });
    return { ...emptyDeviceScan, partitions, next: partitions.length === limit ? next : undefined };
  }

  private async versions(request: RequestOf<'versions'>): Promise<DeviceScanReply> {
    const { of, after, limit, power = 0, buckets, contentBytesMax } = request;
    const selected = buckets === undefined ? undefined : new Set(buckets);
    const listed: ListedRow[] = [];
    let bytes = 0;
    const isFull = () =>
      listed.length >= limit || bytes >= (contentBytesMax ?? Number.POSITIVE_INFINITY);
    const entriesMax = contentBytesMax === undefined ? pageEntries : contentEntries;
    const entries = selected === undefined ? Math.min(entriesMax, pageFor(limit)) : entriesMax;
    const range = { of, after, entries };
    await this.eachRow(range, (row) => {
      if (selected === undefined || selected.has(bucketOf(row.sort, power))) {
        listed.push(row);
        bytes += row.state.metaLength + row.state.bodyLength;
      }
      return !isFull();
    });
    const versions = listed.map(versionOf);
    const next = isFull() ? listed.at(-1)?.sort : undefined;
    if (contentBytesMax === undefined) return { ...emptyDeviceScan, versions, bytes, next };
    const rows = await this.parts.contents.read(listed);
    const filled = versions.map((version) => {
      const row = rows.get(version.sort);
      return row === undefined ? version : { ...version, row };
    });
    return { ...emptyDeviceScan, versions: filled, bytes, next };
  }

  private async quarantined({ after, limit }: RequestOf<'quarantined'>): Promise<DeviceScanReply> {
    const isCountZero = this.parts.quarantinedCount() === 0;
    const unreadable = this.parts.badSectors.names.filter((name) => name > (after ?? ''));
    if (isCountZero && this.isCountConfirmed && unreadable.length === 0) return emptyDeviceScan;
    const from = quarantineKey(after ?? '');
    const range = { from, afterFrom: after !== undefined, until: 'r', limit };
    const { entries } = await this.parts.index.scan(range);
    this.isCountConfirmed = isCountZero && after === undefined && entries.length === 0;
    const listed = entries.map(([name]) => name.slice(1));
    const all = unreadable.length > 0 ? [...new Set([...listed, ...unreadable])].sort() : listed;
    const names = all.slice(0, limit);
    const quarantined = names.map(
      (name): Quarantined =>
        name.startsWith('b') ? { blob: blobKeyOf(name) } : { row: rowKeyOf(name) },
    );
    const next = names.length === limit ? names.at(-1) : undefined;
    return { ...emptyDeviceScan, quarantined, next };
  }

  private async fences({ after, limit }: RequestOf<'fences'>): Promise<DeviceScanReply> {
    const from = fenceKey(after ?? '');
    const range = { from, afterFrom: after !== undefined, until: 'f', limit };
    const { entries } = await this.parts.index.scan(range);
    const fences = entries.map(([name, text]) => ({
      scope: name.slice(1),
      epoch: Number(text.split(' ')[0]),
    }));
    return {
      ...emptyDeviceScan,
      fences,
      next: entries.length === limit ? fences.at(-1)?.scope : undefined,
    };
  }

  private async eachRow(
    { of: { table, partition, hash }, after, entries: limit }: RowsRange,
    take: (row: ListedRow) => boolean,
  ): Promise<void> {
    const prefix = partitionPrefix(table, partition, hash);
    const prefixSum = sumOfKey(prefix);
    const until = afterPrefix(prefix) ?? prefix;
    const range = { from: prefix + (after ?? ''), afterFrom: after !== undefined, until, limit };
    await this.each(range, (entries) => {
      const values = new RowEntries(entries.map(([, text]) => text));
      return entries.every(([name], at) => {
        const sort = name.slice(prefix.length);
        const state = values.state(at, sumOfKey(sort, prefixSum));
        // A corrupt entry is omitted, so that the replicator sends another replica's copy.
        if (state === undefined) this.parts.onIndexDamage();
        return state === undefined || take({ sort, state });
      });
    });
  }

  private async each(
    range: Range,
    take: (entries: readonly IndexEntry[]) => boolean,
  ): Promise<void> {
    const { until, limit = pageEntries } = range;
    let { from, afterFrom = false } = range;
    for (;;) {
      const page = await this.parts.surveys.within(() =>
        this.parts.scans.within(() => this.parts.index.scan({ from, afterFrom, until, limit })),
      );
      const last = page.entries.at(-1);
      if (last === undefined || !take(page.entries) || page.entries.length < limit) return;
      from = last[0];
      afterFrom = true;
    }
  }
}

function versionOf({ sort, state: { version, deleted } }: ListedRow): ScannedVersion {
  return deleted ? { sort, version, deleted } : { sort, version };
}
