/**
 * Lists versions by merging heads with the version table, in windows. A window is a page of heads,
 * followed by a read of the table up to the same key. A version that exists throughout is therefore
 * listed once, even if it moves.
 */

import { afterPrefix, compareUtf8 } from '#common';
import type { ListEntry, ListPage, ListRequest, StoredRow } from '#quorum';
import type {
  Container,
  ListVersions,
  PrefixEntry,
  VersionListEntry,
  VersionSummary,
} from '../containers/container-service.ts';
import type { ObjectContext } from '../context.ts';
import type { Page } from '../fields.ts';
import { hasImport } from '../import/import-service.ts';
import { listedBytesMax } from '../rows/list-decoded.ts';
import { decodeRowVersion, decodeSummary } from '../rows/object-row.ts';
import { objectTable, versionTable } from '../rows/tables.ts';
import { isOrder, publicVersionId } from '../rows/version-block.ts';
import type { History } from './history.ts';
import { isLeftover } from './legacy-versions.ts';
import { NameVersions } from './name-versions.ts';
import { applyPendingChange, nullOrderOf, toVersionRow, type VersionRow } from './version-rows.ts';

const windowMax = 1_000;
/**
 * The head of a key behind a delete marker is a tombstone. Without this limit, every page of
 * markers would read all tombstones up to the next head.
 */
const skippedHeadsMax = 65_536;

interface Listing {
  readonly context: ObjectContext;
  readonly container: Container;
  readonly request: ListVersions;
}

/** A listing shows little of a row, so it decodes the rest only where needed. */
type Listed = Pick<VersionRow, 'stored' | 'version'> | VersionRow;

type Add = (row: Listed, isLatest: boolean) => void;

function listed(stored: StoredRow): Listed {
  const version = decodeRowVersion(stored);
  return version === undefined ? toVersionRow(stored) : { stored, version };
}

const whole = (row: Listed): VersionRow => ('info' in row ? row : toVersionRow(row.stored));

interface Start {
  /** Inclusive starts, among the heads and in the version table. */
  readonly heads?: string;
  readonly table?: string;
  /** For a start within a name: the last order listed, and whether `null` was listed. */
  readonly inside?: { readonly name: string; readonly after: string; readonly hasNull: boolean };
}

export function listVersions(
  context: ObjectContext,
  container: Container,
  request: ListVersions,
): Promise<Page<VersionListEntry>> {
  return listEntries({ context, container, request }, summaryOf);
}

function summaryOf({ stored, version }: Listed, isLatest: boolean): VersionSummary | undefined {
  if (version.kind === 'absence') return undefined;
  return Object.assign(decodeSummary(stored), {
    versionId: publicVersionId(version),
    position: version.order,
    isLatest,
    isDeleteMarker: version.kind === 'marker',
  });
}

/** One page of whole rows, without their inline bodies. */
export async function listVersionRows(
  context: ObjectContext,
  container: Container,
  request: Omit<ListVersions, 'delimiter'>,
): Promise<Page<{ readonly row: VersionRow; readonly isTop: boolean }>> {
  const show = (row: Listed, isTop: boolean) => ({ row: whole(row), isTop });
  const page = await listEntries({ context, container, request }, show);
  return { ...page, entries: page.entries.filter((entry) => 'row' in entry) };
}

/** The histories of the names in one page of entries, and the last name if more follow. */
export async function listHistories(
  context: ObjectContext,
  container: Container,
  request: Pick<ListVersions, 'prefix' | 'nameMarker' | 'limit'>,
): Promise<{ readonly histories: readonly History[]; readonly next: string | undefined }> {
  const page = await listVersionRows(context, container, request);
  const byName = Map.groupBy(page.entries, ({ row }) => row.info.name);
  const histories = [...byName].map(
    ([name, own]): History => ({
      name,
      top: own.find(({ isTop }) => isTop)?.row,
      first: async (matches) => own.find(({ row }) => matches(row))?.row,
    }),
  );
  // The page may end within its last name, which can have any number of versions.
  const name = page.more ? histories.pop()?.name : undefined;
  if (name !== undefined) {
    const versions = await NameVersions.read(context, { container, name }, false);
    histories.push({
      name,
      top: await versions.top(),
      first: (matches) => versions.first(matches),
    });
  }
  return { histories, next: name };
}

/** `show` returns undefined to omit an entry. */
async function listEntries<T extends object>(
  listing: Listing,
  show: (row: Listed, isLatest: boolean) => T | undefined,
): Promise<Page<T | PrefixEntry>> {
  const { request } = listing;
  const start = await startOf(listing);
  const entries: (T | PrefixEntry)[] = [];
  const add: Add = (row, isLatest) => {
    const entry = row.version.kind === 'none' ? undefined : show(row, isLatest);
    if (entry !== undefined) entries.push(entry);
  };
  if (start === undefined || request.limit < 1) return { entries, more: false };
  let lines: NameLines | undefined;
  let lastPrefix: string | undefined;
  const take = ({ row, prefix }: ListEntry): boolean => {
    const name = row && nameOf(row);
    if (lines?.name !== name) {
      lines?.end();
      lines = name === undefined ? undefined : new NameLines(listing, { name, start, add });
    }
    if (row !== undefined) lines?.take(row);
    else if (lastPrefix !== prefix) entries.push({ prefix });
    lastPrefix = prefix ?? lastPrefix;
    return entries.length > request.limit;
  };
  for await (const rows of rowsOf(listing, start)) if (rows.some(take)) break;
  lines?.end();
  return { entries: entries.slice(0, request.limit), more: entries.length > request.limit };
}

async function startOf({ context, container, request }: Listing): Promise<Start | undefined> {
  const { nameMarker: name = '', versionMarker = '', prefix = '', delimiter = '' } = request;
  if (name === '') return {};
  const afterName = { heads: `${name}\0`, table: `${name}\u0001` };
  const cut =
    delimiter === '' || !name.startsWith(prefix) ? -1 : name.indexOf(delimiter, prefix.length);
  if (versionMarker !== '') {
    const versions = await NameVersions.read(context, { container, name }, false);
    const nullOrder = nullOrderOf(await versions.top());
    const mayBeForeign = versionMarker !== 'null' && hasImport(container);
    const markerRow = mayBeForeign ? await versions.find(versionMarker) : undefined;
    // A deleted version's foreign ID has no position. Repeating versions is safer than skipping.
    if (mayBeForeign && markerRow === undefined && !isOrder(versionMarker))
      return { heads: name, table: name };
    const after =
      versionMarker === 'null' ? nullOrder : (markerRow?.version.order ?? versionMarker);
    if (after === undefined || !isOrder(after)) return afterName;
    const inside = { name, after, hasNull: nullOrder !== undefined && nullOrder <= after };
    return { heads: cut < 0 ? name : afterName.heads, table: `${name}\0${after}\0`, inside };
  }
  if (cut < 0 || cut + delimiter.length !== name.length) return afterName;
  const from = afterPrefix(name);
  return from === undefined ? undefined : { heads: from, table: from };
}

/** Merges heads, table rows and collapsed prefixes by key. A name's head comes first. */
async function* rowsOf(
  { context, container, request }: Listing,
  start: Start,
): AsyncIterable<readonly ListEntry[]> {
  const { prefix, delimiter } = request;
  const list = (
    table: string,
    from: string | undefined,
    bounds: Pick<ListRequest, 'endMarker' | 'skippedMax'>,
  ) =>
    context.tables.list({
      table,
      partition: container.id,
      limit: Math.min(request.limit + 1, windowMax),
      ...(prefix ? { prefix } : {}),
      ...(delimiter ? { delimiter } : {}),
      ...(from === undefined ? {} : { from }),
      ...bounds,
      bytesMax: listedBytesMax,
      skip: (row) => {
        if (table === objectTable || decodeRowVersion(row)?.kind !== 'none') return false;
        context.unfinished.add({ container, name: nameOf(row) });
        return true;
      },
    });
  let skippedMax = Math.min(request.limit, windowMax);
  for (let { heads: headsFrom, table: from } = start; ;) {
    const heads = await list(objectTable, headsFrom, { skippedMax });
    if (heads.stoppedAfter !== undefined) skippedMax = Math.min(4 * skippedMax, skippedHeadsMax);
    const end = windowEnd(heads);
    let last: ListEntry | undefined;
    const waiting = heads.entries.toReversed();
    do {
      const page = await list(versionTable, from, end === undefined ? {} : { endMarker: end });
      const merged: ListEntry[] = [];
      for (const entry of page.entries) {
        for (
          let head = waiting.at(-1);
          head !== undefined && compareUtf8(keyOf(head), keyOf(entry)) <= 0;
          head = waiting.at(-1)
        ) {
          merged.push(head);
          waiting.pop();
        }
        merged.push(entry);
      }
      yield merged;
      last = page.entries.at(-1) ?? last;
      from = page.more ? after(page.entries.at(-1), '\0') : undefined;
    } while (from !== undefined);
    yield waiting.reverse();
    if (end === undefined) return;
    // The window ended inside a group that is listed already.
    const isInside = last?.prefix !== undefined && end.startsWith(last.prefix);
    const next = isInside ? after(last, '') : end;
    if (next === undefined) return;
    [headsFrom, from] = [next, next];
  }
}

/** The first sort key beyond a page of heads and their versions; undefined after the last page. */
function windowEnd({ entries, more, stoppedAfter }: ListPage): string | undefined {
  if (stoppedAfter !== undefined) return `${stoppedAfter}\u0001`;
  return more ? after(entries.at(-1), '\u0001') : undefined;
}

const keyOf = (entry: ListEntry): string =>
  entry.row === undefined ? entry.prefix : entry.row.sort;
function nameOf({ sort }: StoredRow): string {
  const cut = sort.indexOf('\0');
  return cut < 0 ? sort : sort.slice(0, cut);
}

function after(entry: ListEntry | undefined, suffix: string): string | undefined {
  return entry?.row === undefined ? entry && afterPrefix(entry.prefix) : entry.row.sort + suffix;
}

/** Adds the versions of one name to a listing, newest first. */
class NameLines {
  readonly name: string;
  private readonly add: Add;
  private readonly markUnfinished: () => void;
  private readonly after: string;
  private head: Listed | undefined;
  /** Holds the head until its position among the table's rows is reached. */
  private waiting: Listed | undefined;
  private hasNull: boolean;
  private isFirst: boolean;

  constructor(
    { context, container }: Listing,
    { name, start, add }: { readonly name: string; readonly start: Start; readonly add: Add },
  ) {
    const inside = start.inside?.name === name ? start.inside : undefined;
    this.name = name;
    this.add = add;
    this.markUnfinished = () => context.unfinished.add({ container, name });
    this.after = inside?.after ?? '';
    this.hasNull = inside?.hasNull ?? false;
    this.isFirst = inside === undefined;
  }

  take(stored: StoredRow): void {
    if (stored.sort === this.name) {
      this.head = listed(stored);
      this.waiting = this.head;
      this.hasNull ||= this.head.version.isNull;
      if (this.head.version.kind !== 'object') this.markUnfinished();
      return;
    }
    const head = this.head?.version;
    const row = this.overlaid(stored);
    if (row === undefined || isLeftover(row.version, head, this.hasNull)) {
      this.markUnfinished();
      return;
    }
    const { order, isNull } = row.version;
    if (head !== undefined && order >= head.order) this.end();
    // Rows above the head, and a second `null` version, were added after the head was read.
    const isLater =
      head !== undefined &&
      order < head.order &&
      head.restored !== true &&
      row.version.legacy !== true;
    if (order === head?.order || isLater || (isNull && this.hasNull)) return;
    this.hasNull ||= isNull;
    this.add(row, this.isFirst && head === undefined);
    this.isFirst = false;
  }

  private overlaid(stored: StoredRow): Listed | undefined {
    const head = this.head && whole(this.head);
    this.head = head;
    if (head?.pending !== undefined) return applyPendingChange(head, stored);
    const row = listed(stored);
    return row.version.kind === 'none' ? undefined : row;
  }

  end(): void {
    if (this.waiting !== undefined && this.waiting.version.order > this.after)
      this.add(this.waiting, true);
    this.waiting = undefined;
  }
}
