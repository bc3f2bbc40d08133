/** Lists what users have stored in buckets, with the blobs of each item, for verification. */

import { type Clock, isFailure } from '#common';
import type { ListRequest, RowRef, StoredRow, Tables } from '#quorum';
import { ContainerFences } from '../epochs/container-fences.ts';
import type { Fields } from '../fields.ts';
import type { ObjectInfo } from '../object-service.ts';
import { decodeContainer } from '../rows/container-row.ts';
import { listAll } from '../rows/list-all.ts';
import type { BodyBlob } from '../rows/object-row.ts';
import {
  containerTable,
  objectTable,
  partRef,
  partTable,
  uploadSort,
  uploadTable,
  versionTable,
} from '../rows/tables.ts';
import { locateRow } from '../shards/shard-map.ts';
import { mapLifeMs, ShardMaps } from '../shards/shard-maps.ts';
import { ShardedTables } from '../shards/sharded-tables.ts';
import { decodePart, decodeUpload } from '../uploads/upload-rows.ts';
import { applyPendingChange, toVersionRow, type VersionRow } from '../versions/version-rows.ts';

export interface StoredBucket {
  readonly account: string;
  readonly name: string;
  readonly id: string;
}

/** `object` is a key's current version, `version` a noncurrent one. */
export type ItemName =
  | {
      readonly kind: 'object' | 'version';
      readonly name: string;
      readonly order: string;
      /** Absent if the bucket was never versioned. */
      readonly versionId?: string | undefined;
    }
  | {
      readonly kind: 'part';
      readonly name: string;
      readonly uploadId: string;
      readonly part: number;
    };

export interface StoredItem {
  readonly name: ItemName;
  readonly blobs: readonly BodyBlob[];
  /** Absent for a part. */
  readonly info?: ObjectInfo;
  /** For a part, the system fields of its upload. */
  readonly system: Fields;
  readonly row: StoredRow;
  readonly table: string;
}

/** The last row that was read. */
export interface ItemPosition {
  readonly table: string;
  readonly sort: string;
}

export interface ItemPage {
  readonly items: readonly StoredItem[];
  readonly position: ItemPosition;
}

/**
 * Rows move from the first table to the second, so this order misses no version that is replaced.
 */
const walkedTables = [objectTable, versionTable, uploadTable];

export class BucketContents {
  /** The table whose partition keys are the accounts with buckets. */
  static readonly rootTable = containerTable;
  /** The tables whose damaged rows are reported as items. */
  static readonly itemTables: readonly string[] = [objectTable, versionTable, partTable];
  private readonly tables: Tables;
  private readonly maps: ShardMaps;
  private readonly clock: Clock;

  constructor(tables: Tables, clock: Clock) {
    const fences = new ContainerFences(tables);
    this.maps = new ShardMaps({ tables, clock, fences, lifeMs: mapLifeMs, max: 100 });
    this.tables = new ShardedTables(tables, this.maps);
    this.clock = clock;
  }

  /** Yields buckets in name order, from `from` on. With `only`, at most the bucket of that name. */
  async *buckets(
    account: string,
    { from = '', only }: { readonly from?: string | undefined; readonly only?: string | undefined },
  ): AsyncGenerator<StoredBucket, void> {
    const all = { table: containerTable, partition: account };
    const range = only === undefined ? { from } : { from: only, endMarker: `${only}\0` };
    for await (const row of listAll(this.tables, { ...all, ...range }))
      yield { account, name: row.sort, id: decodeContainer(account, row).id };
  }

  /** Listings follow the shard map, so they miss no row while the bucket is resharded. */
  async *pages(
    bucket: StoredBucket,
    { after, limit }: { readonly after: ItemPosition | undefined; readonly limit: number },
  ): AsyncGenerator<ItemPage, void> {
    for (const table of walkedTables.slice(walkedTables.indexOf(after?.table ?? objectTable))) {
      let marker = table === after?.table ? after.sort : undefined;
      for (let hasMore = true; hasMore;) {
        const range = { table, partition: bucket.id, ...(marker !== undefined && { marker }) };
        const page = await this.tables.list({ ...range, limit, skippedMax: 16 * limit });
        const rows = page.entries.flatMap(({ row }) => row ?? []);
        marker = page.stoppedAfter ?? rows.at(-1)?.sort ?? marker ?? '';
        hasMore = page.more;
        if (table === uploadTable) yield* this.partPages(rows);
        const items = table === uploadTable ? [] : rows.flatMap((row) => itemOf(table, row));
        yield { items, position: { table, sort: marker } };
      }
    }
  }

  /** What a request for the item would read now. Undefined if it was deleted or has expired. */
  async find(bucket: StoredBucket, name: ItemName): Promise<StoredItem | undefined> {
    if (name.kind === 'part') {
      const sort = uploadSort(name.name, name.uploadId);
      const row = await this.findRow(partRef(name.uploadId, name.part));
      const upload = await this.findRow({ table: uploadTable, partition: bucket.id, sort });
      return row && upload && partsOf(upload, [row])[0];
    }
    const stored = await this.findRow({
      table: objectTable,
      partition: bucket.id,
      sort: name.name,
    });
    const head = stored && toVersionRow(stored);
    if (head?.version.order === name.order) return this.unlessExpired(head);
    const sort = `${name.name}\0${name.order}`;
    const row = await this.findRow({ table: versionTable, partition: bucket.id, sort });
    const version = row && applyPendingChange(head, row);
    if (version !== undefined) return versionItem(versionTable, version)[0];
    // A change of metadata may give an unversioned object another order, and keep its blobs.
    return head && name.versionId === undefined ? this.unlessExpired(head) : undefined;
  }

  /** The keys that the item's row may have: two while it moves to another shard. */
  async locate(bucket: StoredBucket, { name, table, row }: StoredItem): Promise<RowRef[]> {
    if (name.kind === 'part') return [partRef(name.uploadId, name.part)];
    const { map } = this.maps.find(bucket.id) ?? (await this.maps.readCurrent(bucket.id));
    const ref = locateRow({ table, partition: bucket.id, sort: row.sort }, map);
    return ref.passage === undefined ? [ref] : [{ ...ref, partition: ref.passage.to }, ref];
  }

  private async *partPages(uploads: readonly StoredRow[]): AsyncGenerator<ItemPage, void> {
    for (const upload of uploads) {
      const parts = { table: partTable, partition: decodeUpload(upload).upload.uploadId };
      const rows: StoredRow[] = [];
      for await (const row of listAll(this.tables, parts)) rows.push(row);
      yield { items: partsOf(upload, rows), position: { table: uploadTable, sort: upload.sort } };
    }
  }

  private unlessExpired(head: VersionRow): StoredItem | undefined {
    const { deleteAtS = Number.POSITIVE_INFINITY } = head.info;
    return deleteAtS * 1e6 <= this.clock.earliestUs()
      ? undefined
      : versionItem(objectTable, head)[0];
  }

  /** A read fails if the row's body is corrupt, while a listing still has its metadata. */
  private async findRow(ref: RowRef): Promise<StoredRow | undefined> {
    try {
      return await this.tables.get(ref);
    } catch (error) {
      if (!isFailure(error, 'unreachable') && !isFailure(error, 'corrupt')) throw error;
      const only: ListRequest = { ...ref, from: ref.sort, endMarker: `${ref.sort}\0`, limit: 1 };
      return (await this.tables.list(only)).entries[0]?.row;
    }
  }
}

const itemOf = (table: string, row: StoredRow): StoredItem[] =>
  versionItem(table, toVersionRow(row));

function versionItem(table: string, { info, version, blobs, stored }: VersionRow): StoredItem[] {
  if (version.kind !== 'object') return [];
  const isUnversioned = table === objectTable && version.isNull && version.legacy === true;
  const name: ItemName = {
    kind: table === objectTable ? 'object' : 'version',
    name: info.name,
    order: version.order,
    versionId: isUnversioned ? undefined : info.versionId,
  };
  return [{ name, blobs, info, system: info.system, table, row: stored }];
}

/** While an upload is being completed, its blobs pass to the object or are deleted. */
function partsOf(uploadRow: StoredRow, rows: readonly StoredRow[]): StoredItem[] {
  const { upload, state } = decodeUpload(uploadRow);
  if (state !== 'open') return [];
  return rows.map((row) => {
    const { part, blobs } = decodePart(row);
    const { name, uploadId } = upload;
    return {
      name: { kind: 'part', name, uploadId, part: part.number },
      blobs,
      system: upload.fields.system ?? {},
      row,
      table: partTable,
    };
  });
}
