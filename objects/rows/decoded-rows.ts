/**
 * Remembers the decoded rows of objects with many parts. Clients read such an object in many
 * ranges, and decoding 10,000 parts costs far more than a small range does.
 */
import { Buffer } from 'node:buffer';
import { shrinkWhenIdle } from '#common';
import type { StoredRow } from '#quorum';
import { decodeObjectRow, type ObjectRow } from './object-row.ts';

/** The metadata of about 90 parts. */
const metaBytesMin = 4096;
/** Four rows of 10,000 parts. Decoded, they take about six times as much. */
const metaBytesMax = 2 * 1024 * 1024;
const rowsMax = 16;

class DecodedRows {
  /**
   * The most recently used entry comes first. A row's bytes are its key, so an entry is never
   * stale.
   */
  private entries: { readonly sort: string; readonly meta: Buffer; readonly row: ObjectRow }[] = [];

  constructor() {
    shrinkWhenIdle(this);
  }

  decode(stored: StoredRow): ObjectRow {
    const { sort, meta } = stored;
    const known = this.entries.find((one) => one.sort === sort && one.meta.equals(meta));
    const entry = known ?? { sort, meta: Buffer.from(meta), row: decodeObjectRow(stored) };
    let bytes = 0;
    this.entries = [entry, ...this.entries.filter((one) => one !== entry)].filter((one, at) => {
      bytes += one.meta.length;
      return bytes <= metaBytesMax && at < rowsMax;
    });
    return entry.row;
  }

  shrink(): number {
    return this.entries.splice(0).reduce((sum, { meta }) => sum + meta.length, 0);
  }
}

const decoded = new DecodedRows();

/** Like `decodeObjectRow`, for a row that is likely to be read again. */
export function decodeForReading(row: StoredRow): ObjectRow {
  return row.meta.length < metaBytesMin ? decodeObjectRow(row) : decoded.decode(row);
}
