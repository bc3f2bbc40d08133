/**
 * Lists a range of a source, which is not trusted to list as Amazon does:
 *
 * 1. A source that goes folder by folder has already passed `a/` at the marker `a` or `a-b`. If a
 *    listing passes such a folder without showing it, the folder is listed by its prefix.
 * 2. MinIO ends a listing early when it has skipped many entries, which are expired or precede the
 *    marker. So an end is confirmed in each folder of the last key, with the delimiter `/`.
 * 3. A source of the first kind also lists `a/…` before `a-b`. If a client's page may end in such a
 *    folder, the key that the page lacks is reported as misplaced.
 * 4. After such an early end MinIO may still list one later key, which hides the gap. So a marker
 *    in a subfolder is sent only with that folder as the prefix, where no entry precedes it.
 */
import { compareUtf8 } from '#common';
import type { PrefixEntry } from '../containers/container-service.ts';
import type { ImportSource, SourceEntry, SourceRange } from './import-service.ts';

type Pages = AsyncIterable<readonly SourceEntry[]>;
type List = (source: ImportSource, range: SourceRange) => Pages;

/** After every character that a key is likely to have. */
const lastCharacter = '\u{10fffd}';

export const keyOf = (
  entry: { readonly name: string; readonly prefix?: never } | PrefixEntry,
): string => (entry.prefix === undefined ? entry.name : entry.prefix);

/** The entries of the range. Its end costs one request for each folder of the last key. */
export async function* sourcePages(source: ImportSource, range: SourceRange): Pages {
  if (range.delimiter === '/') return yield* folderPages(source, range);
  const folder = markerFolder(range);
  if (folder !== undefined) return yield* fromWithinFolder(source, range, folder);
  let reached = range.marker;
  let [unchecked, count] = [[range.marker], 0];
  for await (const page of withSkippedFolders(source, range)) {
    count += page.length;
    if (range.onMisplaced !== undefined) {
      unchecked.push(...page.map(keyOf));
      // Callers ask for up to two entries more than a page has.
      if (count >= range.limit - 2) {
        const omitted = await findOmitted(source, range, unchecked);
        if (omitted !== undefined) range.onMisplaced(omitted);
        unchecked = unchecked.slice(-1);
      }
    }
    for (const entry of page) {
      const end = entry.prefix === undefined ? entry.name : entry.prefix + lastCharacter;
      if (compareUtf8(end, reached) > 0) reached = end;
    }
    yield page;
  }
  const rest = { ...range, delimiter: '', marker: reached };
  for await (const page of byFolder(source, rest, sourcePages)) yield collapsed(page, range);
}

/** The rest of the marker's folder `a/`, the next possible key `a0`, and the keys after it. */
async function* fromWithinFolder(source: ImportSource, range: SourceRange, folder: string): Pages {
  // Such a common prefix can reach from one of the three parts into another.
  if (/[/0]/.test(range.delimiter) || commonPrefixOf(folder, range) !== undefined) {
    let last: string | undefined;
    for await (const page of sourcePages(source, { ...range, delimiter: '' })) {
      const entries = collapsed(page, range).filter((entry) => isInRange(entry, range));
      yield entries.filter(({ prefix }) => prefix === undefined || prefix !== last);
      last = entries.at(-1)?.prefix ?? last;
    }
    return;
  }
  let { limit, versions } = range;
  for await (const page of sourcePages(source, { ...range, prefix: folder })) {
    limit -= page.length;
    yield page;
  }
  const next = `${folder.slice(0, -1)}0`;
  const probe = { prefix: next, delimiter: '', marker: '', versions, limit: 2 };
  for await (const page of listedPages(source, probe)) {
    yield page.filter(({ name }) => name === next);
    if (page.some(({ name }) => name !== next)) break;
  }
  yield* sourcePages(source, { ...range, marker: next, limit: Math.max(limit, 2) });
}

/**
 * The keys of the range, from one listing for each folder. The result serves to check
 * `sourcePages`.
 */
export function walkedPages(source: ImportSource, range: SourceRange): Pages {
  return byFolder(source, range, walkedPages);
}

/** What the source itself lists in the range. */
export async function* listedPages(source: ImportSource, range: SourceRange): Pages {
  const { prefix, marker } = range;
  const isBeyond = (key: string) => !key.startsWith(prefix) && compareUtf8(key, prefix) > 0;
  if (isBeyond(marker)) return;
  // MinIO refuses a marker outside the prefix.
  for await (const page of source.list({
    ...range,
    marker: marker.startsWith(prefix) ? marker : '',
  })) {
    yield page.filter((entry) => isInRange(entry, range));
    if (page.some((entry) => isBeyond(keyOf(entry)))) return;
  }
}

function isInRange(entry: SourceEntry, range: SourceRange): boolean {
  const key = keyOf(entry);
  return (
    key.startsWith(range.prefix) &&
    (holdsMarker(entry, range) || compareUtf8(key, range.marker) > 0)
  );
}

const holdsMarker = ({ prefix }: SourceEntry, { marker }: SourceRange): boolean =>
  prefix !== undefined && marker !== prefix && marker.startsWith(prefix);

/** The subfolder of the prefix that has the marker, if there is one. */
function markerFolder({ prefix, marker }: SourceRange): string | undefined {
  const end = marker.startsWith(prefix) ? marker.indexOf('/', prefix.length) : -1;
  return end < 0 ? undefined : marker.slice(0, end + 1);
}

/**
 * A listing with the delimiter `/`. Stores differ on whether the listing includes the marker's own
 * folder.
 */
async function* folderPages(source: ImportSource, range: SourceRange): Pages {
  const folder = markerFolder(range);
  if (folder !== undefined && folder !== range.marker) {
    const keys = await firstPage(sourcePages(source, { ...range, prefix: folder, delimiter: '' }));
    if (keys.length > 0) yield [{ prefix: folder }];
  }
  yield* afterMarkerFolder(source, range);
}

/** For a marker in `a/`, MinIO counts `a-1`, `a-2` … against its limit. So this starts at `a`. */
async function* afterMarkerFolder(source: ImportSource, range: SourceRange): Pages {
  const folder = markerFolder(range);
  const marker = folder?.slice(0, -1) ?? range.marker;
  for await (const page of withSkippedFolders(source, { ...range, delimiter: '/', marker }))
    yield page.filter((entry) => compareUtf8(keyOf(entry), folder ?? marker) > 0);
}

/** Lists one level, and each of its subfolders with `list`. */
async function* byFolder(source: ImportSource, range: SourceRange, list: List): Pages {
  const own = markerFolder(range);
  if (own !== undefined) yield* byFolder(source, { ...range, prefix: own }, list);
  let last = own;
  for await (const page of afterMarkerFolder(source, range)) {
    let keys: SourceEntry[] = [];
    for (const entry of page) {
      if (entry.prefix === undefined) keys.push(entry);
      // A folder can end one page and begin the next, and some stores list it within itself.
      else if (entry.prefix !== last && entry.prefix !== range.prefix) {
        yield keys;
        [keys, last] = [[], entry.prefix];
        yield* list(source, { ...range, prefix: entry.prefix, marker: '' });
      }
    }
    yield keys;
  }
}

async function* withSkippedFolders(source: ImportSource, range: SourceRange): Pages {
  const folders = foldersAfterMarker(range);
  const list = async function* (prefix: string): Pages {
    for await (const page of listedPages(source, { ...range, prefix, delimiter: '', marker: '' })) {
      yield collapsed(page, range);
      if (page.length > 0 && commonPrefixOf(prefix, range) !== undefined) return;
    }
  };
  for await (const page of listedPages(source, range)) {
    let from = 0;
    for (const [at, entry] of page.entries())
      for (let next = folders[0]; next && compareUtf8(keyOf(entry), next) >= 0; next = folders[0]) {
        folders.shift();
        if (keyOf(entry).startsWith(next)) continue;
        yield page.slice(from, at);
        from = at;
        yield* list(next);
      }
    yield page.slice(from);
  }
  // Other listings may have ended early, and find these folders in order when they confirm their
  // end.
  if (range.delimiter === '/') for (const folder of folders) yield* list(folder);
}

/** A key that sorts just before a folder of the last of `keys`. `keys[0]` is a marker. */
async function findOmitted(source: ImportSource, range: SourceRange, keys: readonly string[]) {
  const last = keys.at(-1) ?? '';
  for (
    let end = last.indexOf('/', range.prefix.length);
    end >= 0;
    end = last.indexOf('/', end + 1)
  ) {
    const [name, folder] = [last.slice(0, end), last.slice(0, end + 1)];
    const at = keys.findIndex((key) => key.startsWith(folder));
    const before = keys[at - 1];
    if (commonPrefixOf(name, range) !== undefined) break;
    if (before === undefined || (at > 1 && before !== name && before.startsWith(name))) continue;
    // A common prefix before the folder stands for all its keys.
    const shown = commonPrefixOf(before, range) === before ? before + lastCharacter : before;
    const marker = compareUtf8(shown, name) > 0 ? shown : name;
    const probe = { prefix: name, delimiter: '/', marker, versions: range.versions, limit: 10 };
    for (const entry of await firstPage(listedPages(source, probe))) {
      if (compareUtf8(keyOf(entry), folder) >= 0) break;
      if (entry.prefix === undefined) return entry.name;
      // Some stores list folders without keys.
      const within = { ...probe, prefix: entry.prefix, delimiter: '' };
      const [key] = await firstPage(listedPages(source, within));
      if (key !== undefined) return keyOf(key);
    }
  }
  return undefined;
}

async function firstPage(pages: Pages): Promise<readonly SourceEntry[]> {
  for await (const page of pages) if (page.length > 0) return page;
  return [];
}

/** The folders in the order of keys. For the marker `a-b` they are `a-b/` and `a/`. */
function foldersAfterMarker(range: SourceRange): string[] {
  const { prefix, marker } = range;
  if (!marker.startsWith(prefix)) return [];
  const folders: string[] = [];
  for (let at = marker.length; at >= Math.max(prefix.length, 1); at--)
    if (marker.charAt(at) < '/' && marker[at - 1] !== '/') folders.push(`${marker.slice(0, at)}/`);
  return folders.filter((folder) => commonPrefixOf(folder.slice(0, -1), range) === undefined);
}

function commonPrefixOf(key: string, { prefix, delimiter }: SourceRange): string | undefined {
  const cut = delimiter === '' ? -1 : key.indexOf(delimiter, prefix.length);
  return cut < 0 ? undefined : key.slice(0, cut + delimiter.length);
}

function collapsed(page: readonly SourceEntry[], range: SourceRange): SourceEntry[] {
  const entries: SourceEntry[] = [];
  for (const entry of page) {
    const prefix = commonPrefixOf(keyOf(entry), range);
    if (prefix === undefined) entries.push(entry);
    else if (prefix !== entries.at(-1)?.prefix) entries.push({ prefix });
  }
  return entries;
}
