/** Converts between the callers' row references and values and the devices' keys and writes. */
import { copyIfLent, Failure } from '#common';
import {
  compareVersions,
  type Row,
  type RowKey,
  type RowWrite,
  rowBodyBytesMax,
  rowMetaBytesMax,
  type Version,
} from '#wire';
import type { KeyHasher } from '../key-hash.ts';
import type { RowRef, RowValue, StoredRow } from '../tables.ts';

export const noBytes = Buffer.alloc(0);

/** A key with the initial epoch of its writes, which devices ignore. */
export type WriteKey = RowKey & Pick<RowRef, 'epoch'>;

export function keyOf(hasher: KeyHasher, ref: RowRef): WriteKey {
  return {
    table: ref.table,
    partition: ref.partition,
    sort: ref.sort,
    hash: hasher.ofPartition(ref.table, ref.partition),
    fence: ref.fence,
    epoch: ref.epoch,
  };
}

export function nameOf(key: RowKey): string {
  return `${key.table}\0${key.partition}\0${key.sort}`;
}

/** Undefined for a missing row or a tombstone. */
export function liveRow(row: Row | undefined): StoredRow | undefined {
  return row === undefined || row.deleted ? undefined : row;
}

export function newestOf(rows: Iterable<Row | undefined>): Row | undefined {
  let newest: Row | undefined;
  for (const row of rows) {
    if (row === undefined) continue;
    if (newest === undefined || compareVersions(row.version, newest.version) > 0) newest = row;
  }
  return newest;
}

/** An undefined value is a tombstone. A lent body is copied, as a straggler may read it later. */
export function writeOf(key: RowKey, version: Version, value: RowValue | undefined): RowWrite {
  const write = uncopiedWriteOf(key, version, value);
  return { ...write, body: copyIfLent(write.body) };
}

/** For a sender that tracks the readers of the body (`BodyReaders`). */
export function uncopiedWriteOf(
  key: RowKey,
  version: Version,
  value: RowValue | undefined,
): RowWrite {
  if (value === undefined)
    return { key, version, source: version, deleted: true, meta: noBytes, bytes: 0, body: noBytes };
  checkSize(value);
  const { meta, bytes, body, heldSinceUs } = value;
  return heldSinceUs === undefined
    ? { key, version, source: version, deleted: false, meta, bytes, body }
    : { key, version, source: version, deleted: false, meta, bytes, body, heldSinceUs };
}

/** The write that replicates a row, which must have been read with its body. */
export function copyOf(key: RowKey, row: Row, version: Version): RowWrite {
  const body = copyIfLent(row.body ?? noBytes);
  if (body.length !== row.bodyLength) {
    const message = 'A row to be replicated has no body. Report this as a bug';
    throw new Failure('bug', 'row-without-body', message, {
      facts: { table: key.table, bodyLength: row.bodyLength },
    });
  }
  return { key, version, deleted: row.deleted, meta: row.meta, bytes: row.bytes, body };
}

/** With `frees`, marks the write so that a full device accepts it from its reserve. */
export function withReserve(write: RowWrite, frees: boolean | undefined): RowWrite {
  return frees === true ? { ...write, frees } : write;
}

export function payloadBytes(write: RowWrite): number {
  return write.meta.length + write.body.length;
}

function checkSize(value: RowValue): void {
  const metaBytes = value.meta.length;
  const bodyBytes = value.body.length;
  if (metaBytes <= rowMetaBytesMax && bodyBytes <= rowBodyBytesMax) return;
  const message = 'The row exceeds the maximum size. Store less metadata';
  throw new Failure('invalid', 'row-too-large', message, { facts: { metaBytes, bodyBytes } });
}
