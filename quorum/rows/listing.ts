/**
 * Listings with prefix, delimiter, markers and direction. The scans are sparse: devices omit
 * tombstones and seek past common prefixes.
 *
 * Where they cannot, the listing seeks by itself, and each scan grows by the tombstones returned
 * since the last seek. A run of tombstones therefore takes few scans whatever the listing's limit.
 */
import { afterPrefix, compareUtf8 } from '#common';
import { commonPrefixOf, type Row, type ScanRequest, scanRowsMax } from '#wire';
import type { ListEntry, ListPage, ListRequest } from '../tables.ts';
import type { QuorumPage } from './quorum-scan.ts';
import { allTombstones } from './sparse-pages.ts';

export type ScanPages = (request: ScanRequest) => Promise<QuorumPage>;

// Unless devices seek, a whole page may collapse into one prefix, so pages start small and grow.
const groupedRowsMin = 64;
const rowsMin = 16;

interface Position {
  readonly from?: string;
  readonly inclusive: boolean;
}

export async function listRows(
  scan: ScanPages,
  hash: number,
  request: ListRequest,
): Promise<ListPage> {
  const walk = new ListingWalk(request);
  const { skippedMax = Number.POSITIVE_INFINITY, bytesMax = Number.POSITIVE_INFINITY } = request;
  let rowsMax = scanRowsMax;
  let omitted = 0;
  let skippedAtSeek = 0;
  for (;;) {
    const needed = walk.missing;
    const limit = request.delimiter === undefined ? needed : Math.min(needed, rowsMax);
    const page = await scan({
      table: request.table,
      partition: request.partition,
      hash,
      fence: request.fence,
      ...walk.range,
      limit: Math.min(scanRowsMax, Math.max(limit, rowsMin) + walk.skipped - skippedAtSeek),
    });
    if (page.isDisputed) walk.tombstonesMax = 0;
    const end = walk.take(page.rows);
    const isGrouped = walk.devicesSeek && page.omitted !== undefined;
    rowsMax = end === 'row' || isGrouped ? rowsMax * 2 : groupedRowsMin;
    omitted += page.omitted ?? 0;
    if (walk.full || walk.ended || (!page.more && end !== 'cut')) return walk.page();
    // A page that has all its entries goes on, to learn whether more follow.
    if (walk.bytes >= bytesMax && walk.missing > 1) return { ...walk.page(), more: true };
    const last = page.rows.at(-1);
    if (end !== 'row') skippedAtSeek = walk.skipped;
    else if (walk.skipped + omitted >= skippedMax && last !== undefined)
      return { ...walk.page(), more: true, stoppedAfter: last.sort };
  }
}

class ListingWalk {
  ended = false;
  skipped = 0;
  /** The metadata of the listed rows. */
  bytes = 0;
  /** False once the first row of a common prefix was one that the request skips. */
  devicesSeek = true;
  /** 0 after a disputed page, since the next pages would be scanned as often. */
  tombstonesMax: number;
  private readonly request: ListRequest;
  private readonly prefix: string;
  private readonly delimiter: string;
  private readonly reverse: boolean;
  private readonly entries: ListEntry[] = [];
  private readonly until: string | undefined;
  private position: Position;

  constructor(request: ListRequest) {
    this.request = request;
    this.tombstonesMax = request.isDense === true ? 0 : allTombstones;
    this.prefix = request.prefix ?? '';
    this.delimiter = request.delimiter ?? '';
    this.reverse = request.reverse === true;
    this.position = this.reverse ? reverseStart(request) : forwardStart(request);
    this.until = this.reverse ? request.endMarker : forwardEnd(request);
  }

  /** Entries still needed, including one beyond the page that shows whether more follow. */
  get missing(): number {
    return this.request.limit + 1 - this.entries.length;
  }

  get full(): boolean {
    return this.missing <= 0;
  }

  get range(): Pick<ScanRequest, 'from' | 'inclusive' | 'until' | 'reverse' | 'sparse'> {
    const delimiter = this.devicesSeek ? this.delimiter : '';
    return {
      sparse: { prefix: this.prefix, delimiter, tombstonesMax: this.tombstonesMax },
      ...this.position,
      ...(this.until === undefined ? {} : { until: this.until }),
      ...(this.reverse ? { reverse: true } : {}),
    };
  }

  /**
   * Returns how the page ended: with a row, inside a common prefix that the next scan seeks past,
   * or cut short because the devices have skipped rows that the listing needs.
   */
  take(rows: readonly Row[]): 'row' | 'prefix' | 'cut' {
    let group: string | undefined;
    for (const row of rows) {
      if (this.full || this.ended) return 'row';
      if (group !== undefined && row.sort.startsWith(group)) continue;
      group = this.takeRow(row);
      if (group === undefined && this.devicesSeek && !row.deleted && this.groupOf(row.sort)) {
        this.devicesSeek = false;
        this.position = exclusive(row.sort);
        return 'cut';
      }
    }
    const last = rows.at(-1);
    if (last === undefined) return 'row';
    const inside = group !== undefined && last.sort.startsWith(group);
    this.position = inside && group !== undefined ? this.past(group) : exclusive(last.sort);
    return inside ? 'prefix' : 'row';
  }

  page(): ListPage {
    const { limit } = this.request;
    const more = this.entries.length > limit;
    return { entries: more ? this.entries.slice(0, limit) : this.entries, more };
  }

  private takeRow(row: Row): string | undefined {
    if (!row.sort.startsWith(this.prefix)) {
      // Forward scans stop at the prefix's end. Reverse scans find its start by passing it.
      this.ended = true;
      return undefined;
    }
    if (row.deleted || this.request.skip?.(row) === true) {
      this.skipped += 1;
      return undefined;
    }
    const group = this.groupOf(row.sort);
    if (group === undefined) {
      this.entries.push({ row });
      this.bytes += row.meta.length;
      return undefined;
    }
    // The marker may be the common prefix that ended the previous page.
    if (group !== this.request.marker) this.entries.push({ prefix: group });
    return group;
  }

  private groupOf(sort: string): string | undefined {
    return commonPrefixOf(sort, { prefix: this.prefix, delimiter: this.delimiter });
  }

  private past(group: string): Position {
    if (this.reverse) return exclusive(group);
    const after = afterPrefix(group);
    if (after !== undefined) return { from: after, inclusive: true };
    this.ended = true;
    return this.position;
  }
}

function exclusive(sort: string): Position {
  return { from: sort, inclusive: false };
}

function forwardStart(request: ListRequest): Position {
  let start: Position = { from: request.prefix ?? '', inclusive: true };
  if (request.from !== undefined && compareUtf8(request.from, start.from ?? '') > 0)
    start = { from: request.from, inclusive: true };
  if (request.marker !== undefined && compareUtf8(request.marker, start.from ?? '') >= 0)
    start = exclusive(request.marker);
  return start;
}

function forwardEnd(request: ListRequest): string | undefined {
  const after = request.prefix ? afterPrefix(request.prefix) : undefined;
  const { endMarker } = request;
  if (after === undefined || endMarker === undefined) return after ?? endMarker;
  return compareUtf8(after, endMarker) < 0 ? after : endMarker;
}

function reverseStart(request: ListRequest): Position {
  const after = request.prefix ? afterPrefix(request.prefix) : undefined;
  let start: Position = after === undefined ? { inclusive: false } : exclusive(after);
  const beats = (name: string) => start.from === undefined || compareUtf8(name, start.from) < 0;
  if (request.from !== undefined && beats(request.from))
    start = { from: request.from, inclusive: true };
  if (request.marker !== undefined && (beats(request.marker) || request.marker === start.from))
    start = exclusive(request.marker);
  return start;
}
