/** One version as a head or as a row of the version table (docs/formats/object-row.md). */

import { Buffer } from 'node:buffer';
import type { RowValue, StoredRow } from '#quorum';
import { noFields } from '../fields.ts';
import type { ObjectInfo } from '../object-service.ts';
import { impliedOrder } from '../regions/stamps/stamp.ts';
import { decodeForReading } from '../rows/decoded-rows.ts';
import { type ObjectRow, sameBlobs, soleInOf } from '../rows/object-row.ts';
import { objectValue } from '../rows/object-value.ts';
import { orderTimeUs, publicVersionId, type RowVersion } from '../rows/version-block.ts';

export interface Entry extends ObjectRow {
  readonly version: RowVersion;
  /** The inline body, if the version has one and it was read. */
  readonly body?: Buffer | undefined;
}

export interface VersionRow extends Entry {
  readonly stored: StoredRow;
}

const noBytes = Buffer.alloc(0);

/** A row from before versioning is the `null` version, and its time gives its order. */
export function toVersionRow(stored: StoredRow): VersionRow {
  const row = decodeForReading(stored);
  const written: RowVersion = row.version ?? {
    order: impliedOrder(row.info),
    isNull: true,
    kind: 'object',
    legacy: true,
  };
  const isCopy = written.kind === 'object' && stored.sort !== row.info.name;
  const version = isCopy ? { ...written, hasCopy: true as const } : written;
  const info = { ...row.info, versionId: publicVersionId(version) };
  return { ...row, info, version, stored, body: stored.body };
}

/** Applies the head's pending change to a table row. Undefined if the row is not a version. */
export function applyPendingChange(
  head: Entry | undefined,
  stored: StoredRow,
): VersionRow | undefined {
  const row = toVersionRow(stored);
  const { order, kind } = row.version;
  if (kind === 'none' || head?.pending?.deleted.includes(order) === true) return undefined;
  const meta = head?.pending?.replaced;
  const replaced = meta === undefined ? undefined : toVersionRow({ ...stored, meta });
  if (replaced?.version.order !== order) return row;
  const { parts } = row.info;
  return {
    ...replaced,
    info: parts === undefined ? replaced.info : { ...replaced.info, parts },
    blobs: replaced.blobs.length === 0 ? row.blobs : replaced.blobs,
  };
}

/** Encodes a noncurrent version's new fields for `pending`, without what its row retains. */
export function asReplacement(before: Entry, next: Entry): RowValue {
  const { parts: _, ...info } = next.info;
  const isSame =
    sameBlobs(next.blobs, before.blobs) && soleInOf(next.blobs) === soleInOf(before.blobs);
  return noncurrentValue({ ...next, info, blobs: isSame ? [] : next.blobs });
}

export function rowValue(entry: Entry): RowValue {
  return objectValue(entry, entry.body ?? noBytes);
}

/** The row for the version table. An expiry time applies only to the current version. */
export function noncurrentValue(entry: Entry): RowValue {
  const { deleteAtS: _, ...info } = entry.info;
  const { order, isNull, kind, nullAt, foreignId } = entry.version;
  return rowValue({
    ...entry,
    info,
    version: { order, isNull, kind, nullAt, foreignId },
    pending: undefined,
    // Only a delete marker or an absence is the top entry while it is in the table.
    past: kind === 'object' ? undefined : entry.past,
  });
}

/** A delete marker, an absence, or the head of a name without versions. */
export function entryWithoutBody(name: string, version: RowVersion, system = noFields): Entry {
  const info: ObjectInfo = {
    name,
    kind: 'plain',
    size: 0,
    etag: 'd41d8cd98f00b204e9800998ecf8427e',
    contentType: '',
    metadata: noFields,
    headers: noFields,
    system,
    checksums: noFields,
    modifiedUs: orderTimeUs(version.order),
    versionId: publicVersionId(version),
  };
  return { info, blobs: [], version };
}

/** The order of the name's `null` version, by its top entry. */
export function nullOrderOf(top: Entry | undefined): string | undefined {
  return top?.version.isNull === true ? top.version.order : top?.version.nullAt;
}
