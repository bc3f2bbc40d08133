/** Object listings during an import: local entries, merged over the source's undeleted ones. */
import { compareUtf8 } from '#common';
import type { ListObjects, ObjectListEntry } from '../containers/container-service.ts';
import type { Page } from '../fields.ts';
import { versioningOf } from '../versions/versioning.ts';
import type { ActiveImport } from './active-import.ts';
import { namesWithDeletions } from './deletion-records.ts';
import { findUncopied, readLocal } from './find-uncopied.ts';
import { type SourceEntry, type SourceRange, sourceFailure } from './import-service.ts';
import { inSourceOrder } from './source-keys.ts';
import { keyOf, sourcePages } from './source-pages.ts';

/** S3 has no reverse listing, so the range is read forward. */
const reverseEntriesMax = 100_000;

type OnMisplaced = (key: string) => void;

export function mergeObjects(
  active: ActiveImport,
  request: ListObjects,
  listLocal: () => Promise<Page<ObjectListEntry>>,
): Promise<Page<ObjectListEntry>> {
  const hasMarker = Boolean(request.marker || request.from || request.endMarker);
  return inSourceOrder(active, hasMarker, (onMisplaced) =>
    merge(active, request, listLocal, onMisplaced),
  );
}

async function merge(
  active: ActiveImport,
  request: ListObjects,
  listLocal: () => Promise<Page<ObjectListEntry>>,
  onMisplaced: OnMisplaced,
): Promise<Page<ObjectListEntry>> {
  const remote = (await active.ifActive(() => listRemote(active, request, onMisplaced))) ?? [];
  // The local listing is read last, so that it includes names that were skipped above as already
  // copied.
  const local = await listLocal();
  const byKey = new Map([...remote, ...local.entries].map((entry) => [keyOf(entry), entry]));
  const sign = request.reverse ? -1 : 1;
  const entries = [...byKey.values()].sort((a, b) => sign * compareUtf8(keyOf(a), keyOf(b)));
  return {
    entries: entries.slice(0, request.limit),
    more: local.more || entries.length > request.limit,
  };
}

async function listRemote(
  active: ActiveImport,
  request: ListObjects,
  onMisplaced: OnMisplaced,
): Promise<ObjectListEntry[]> {
  const { prefix = '', delimiter = '', marker, from, endMarker, reverse, limit } = request;
  const start = (reverse ? endMarker : from ? justBefore(from) : marker) ?? '';
  const end = reverse ? (from ? `${from}\0` : marker) : endMarker;
  const merged: ObjectListEntry[] = [];
  for await (const entry of visible(active, {
    prefix,
    delimiter,
    marker: start,
    versions: false,
    limit: limit + 1,
    onMisplaced,
  })) {
    if (end && compareUtf8(keyOf(entry), end) >= 0) break;
    if (
      !reverse &&
      from &&
      compareUtf8(keyOf(entry), from) < 0 &&
      !from.startsWith(entry.prefix ?? '\0')
    )
      continue;
    if (merged.push(toListEntry(entry)) > limit && !reverse) break;
    if (merged.length > reverseEntriesMax)
      throw sourceFailure(
        `During an import a reverse listing covers at most ${reverseEntriesMax} entries. Use a longer prefix`,
      );
  }
  return merged.slice(-limit - 1);
}

async function* visible(active: ActiveImport, range: SourceRange): AsyncIterable<SourceEntry> {
  let lastKey: string | undefined;
  for await (const page of sourcePages(active.source, range)) {
    const touched = await namesWithDeletions(active, page.map(keyOf), range);
    for (const entry of page) {
      // A collapsed prefix can end one page and begin the next.
      if (keyOf(entry) === lastKey) continue;
      lastKey = keyOf(entry);
      if (!touched.has(lastKey)) yield entry;
      else if (entry.prefix !== undefined) {
        if (await hasAnyEntry(visible(active, { ...range, prefix: entry.prefix, delimiter: '' })))
          yield entry;
      } else if (versioningOf(active.container) !== 'off') {
        const current = (await findUncopied(active, await readLocal(active, entry.name)))?.version;
        if (current?.isDeleteMarker === false) yield current;
      }
    }
  }
}

export async function hasAnyEntry(entries: AsyncIterable<unknown>): Promise<boolean> {
  for await (const _ of entries) return true;
  return false;
}

function toListEntry(entry: SourceEntry): ObjectListEntry {
  if (entry.prefix !== undefined) return entry;
  const { versionId: _, isLatest: __, isDeleteMarker: ___, ...summary } = entry;
  return summary;
}

/** Converts an inclusive start to an exclusive marker. */
function justBefore(name: string): string {
  const characters = [...name];
  const last = characters.pop()?.codePointAt(0) ?? 0;
  const lower = last > 0x20 && last !== 0xe000 ? `${String.fromCodePoint(last - 1)}\u{10fffd}` : '';
  return characters.join('') + lower;
}
