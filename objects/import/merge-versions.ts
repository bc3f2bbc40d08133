/** Version listings during an import. Copying a version does not change its position. */
import { compareUtf8 } from '#common';
import type {
  ListVersions,
  VersionListEntry,
  VersionSummary,
} from '../containers/container-service.ts';
import type { Page } from '../fields.ts';
import { isOrder } from '../rows/version-block.ts';
import type { ActiveImport } from './active-import.ts';
import { deletedVersions, namesWithDeletions } from './deletion-records.ts';
import type { SourceRange } from './import-service.ts';
import { hasAnyEntry } from './merge-objects.ts';
import { localVersions } from './reconcile-key.ts';
import { type History, historyOf, inSourceOrder, sourceKeys } from './source-keys.ts';
import { keyOf } from './source-pages.ts';

type OnMisplaced = (key: string) => void;
type ListLocal = (request: ListVersions) => Promise<Page<VersionListEntry>>;

export function mergeVersions(
  active: ActiveImport,
  input: ListVersions,
  listLocal: ListLocal,
): Promise<Page<VersionListEntry>> {
  return inSourceOrder(active, Boolean(input.nameMarker), (onMisplaced) =>
    merge(active, input, listLocal, onMisplaced),
  );
}

async function merge(
  active: ActiveImport,
  input: ListVersions,
  listLocal: ListLocal,
  onMisplaced: OnMisplaced,
): Promise<Page<VersionListEntry>> {
  const remote = await active.ifActive(() => listRemote(active, input, onMisplaced));
  if (remote === undefined) return await listLocal(input);
  const local = await listLocal(remote.request);
  const localNames = new Set(local.entries.map(({ name }) => name));
  const underLocal = remote.entries.map((entry) =>
    entry.prefix === undefined && localNames.has(entry.name)
      ? { ...entry, isLatest: false }
      : entry,
  );
  const byId = new Map(
    [...underLocal, ...local.entries].map((entry) => [sortKey(entry, 'versionId'), entry]),
  );
  const entries = [...byId.values()].sort((a, b) =>
    compareUtf8(sortKey(a, 'position'), sortKey(b, 'position')),
  );
  return {
    entries: entries.slice(0, input.limit),
    more: local.more || entries.length > input.limit,
  };
}

const sortKey = (entry: VersionListEntry, by: 'versionId' | 'position'): string =>
  entry.prefix === undefined ? `${entry.name}\0${entry[by]}` : entry.prefix;

interface Remote {
  /** The request's version marker is a position, not an ID. */
  readonly request: ListVersions;
  readonly entries: VersionListEntry[];
}

async function listRemote(
  active: ActiveImport,
  request: ListVersions,
  onMisplaced: OnMisplaced,
): Promise<Remote> {
  const { prefix = '', delimiter = '', nameMarker: marker = '', limit } = request;
  const remote = await restOfMarkerKey(active, request);
  const { entries } = remote;
  const range = { prefix, delimiter, marker, limit: limit + 2, onMisplaced };
  for await (const entry of visible(active, range)) {
    if (entry.prefix !== undefined && entry.prefix === entries.at(-1)?.prefix) continue;
    if (entries.push(entry) > limit) break;
  }
  return remote;
}

async function restOfMarkerKey(active: ActiveImport, request: ListVersions): Promise<Remote> {
  const { nameMarker: name, versionMarker: id, prefix = '', delimiter } = request;
  if (
    !name ||
    !id ||
    !name.startsWith(prefix) ||
    (delimiter && name.includes(delimiter, prefix.length))
  )
    return { request, entries: [] };
  const [history, local, deleted] = await Promise.all([
    historyOf(active, name),
    localVersions(active, name),
    deletedVersions(active, name),
  ]);
  const after =
    local.get(id)?.version.order ?? history.find(({ versionId }) => versionId === id)?.order ?? id;
  const entries = summaries(history, deleted)
    .filter(
      ({ versionId, position }) => isOrder(after) && position > after && !local.has(versionId),
    )
    .map((entry) => (local.size > 0 ? { ...entry, isLatest: false } : entry));
  return { request: { ...request, versionMarker: after }, entries };
}

async function* visible(
  active: ActiveImport,
  range: Omit<SourceRange, 'versions'>,
): AsyncIterable<VersionListEntry> {
  for await (const page of sourceKeys(active, range)) {
    const touched = await namesWithDeletions(active, page.map(keyOf), range);
    for (const key of page) {
      const isTouched = touched.has(keyOf(key));
      if (key.prefix === undefined)
        yield* summaries(
          key.history,
          isTouched ? await deletedVersions(active, key.name) : undefined,
        );
      else if (
        !isTouched ||
        (await hasAnyEntry(visible(active, { ...range, prefix: key.prefix, delimiter: '' })))
      )
        yield key;
    }
  }
}

const summaries = (history: History, deleted: ReadonlySet<string> | undefined): VersionSummary[] =>
  history
    .filter(({ versionId }) => !deleted?.has(versionId))
    .map(({ order, ...version }, at) => ({ ...version, position: order, isLatest: at === 0 }));
