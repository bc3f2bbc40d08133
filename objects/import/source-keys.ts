/** Groups a source's listing into keys with their version histories. */
import type { PrefixEntry } from '../containers/container-service.ts';
import type { Page } from '../fields.ts';
import { orderOf, orderTimeUs } from '../rows/version-block.ts';
import type { ActiveImport } from './active-import.ts';
import {
  type SourceObject,
  type SourceRange,
  type SourceVersion,
  sourceFailure,
} from './import-service.ts';
import { importedOrderUs, listedDigest } from './origin.ts';
import { listedPages, sourcePages } from './source-pages.ts';

export interface OrderedVersion extends SourceVersion {
  readonly order: string;
}

/** Newest first. */
export type History = readonly OrderedVersion[];

export interface SourceKey {
  readonly prefix?: never;
  readonly name: string;
  readonly history: History;
}

export const historyMax = 100_000;

/**
 * Runs a client's listing. A source in another order, such as directory by directory, skips keys
 * at a marker, so its keys are served only if one page holds them all.
 */
export async function inSourceOrder<T>(
  { config }: ActiveImport,
  hasMarker: boolean,
  list: (onMisplaced: (key: string) => void) => Promise<Page<T>>,
): Promise<Page<T>> {
  let misplaced: string | undefined;
  const page = await list((key) => {
    misplaced ??= key;
  });
  if (misplaced === undefined || !(hasMarker || page.more)) return page;
  throw sourceFailure(
    `The source of ${config.bucket} lists the key ${misplaced} out of order, so this listing could lack keys. List a prefix that fits one page, or wait until the import has completed`,
    { facts: { isOutOfOrder: true } },
  );
}

/** Pages of whole keys. */
export async function* sourceKeys(
  active: ActiveImport,
  range: Omit<SourceRange, 'versions'>,
  list = sourcePages,
): AsyncIterable<readonly (SourceKey | PrefixEntry)[]> {
  let open: SourceVersion[] = [];
  const close = (): SourceKey[] => {
    const versions = open;
    open = [];
    return versions[0] ? [{ name: versions[0].name, history: toHistory(active, versions) }] : [];
  };
  for await (const page of list(active.source, { ...range, versions: active.config.hasVersions })) {
    const keys: (SourceKey | PrefixEntry)[] = [];
    for (const entry of page) {
      if (entry.name !== open[0]?.name) keys.push(...close());
      if (entry.prefix === undefined) addVersion(open, entry);
      else keys.push(entry);
    }
    yield keys;
  }
  yield close();
}

export async function historyOf(active: ActiveImport, name: string): Promise<History> {
  const listed = await listKey(active, name);
  // A server or proxy that normalizes such a path would answer for another key or bucket.
  if (listed.length > 0 || /(^|\/)\.\.?(\/|$)|^\/|\/\//.test(name))
    return toHistory(active, listed);
  // Swift's listings lag behind its objects.
  const info = (await active.source.find(name))?.info;
  if (info === undefined) return [];
  const versionId = (active.config.hasVersions && info.versionId) || 'null';
  return toHistory(active, [{ ...info, versionId, isLatest: true, isDeleteMarker: false }]);
}

async function listKey(active: ActiveImport, name: string): Promise<SourceVersion[]> {
  const versions = active.config.hasVersions;
  const found: SourceVersion[] = [];
  const range = { prefix: name, delimiter: '', marker: '', versions, limit: versions ? 20 : 1 };
  for await (const page of listedPages(active.source, range))
    for (const entry of page) {
      if (entry.prefix !== undefined || entry.name !== name) return found;
      addVersion(found, entry);
      if (!versions) return found;
    }
  return found;
}

function addVersion(versions: SourceVersion[], version: SourceVersion): void {
  if (versions.push(version) > historyMax)
    throw sourceFailure(
      `The key ${version.name} has more than ${historyMax} versions. Delete some at the source`,
    );
}

/** Orders follow the source's sequence even for equal times, and precede all local writes. */
function toHistory({ config }: ActiveImport, listed: readonly SourceVersion[]): History {
  const versions = listed.toSorted((a, b) => Number(b.isLatest) - Number(a.isLatest));
  const [first] = versions;
  // In Swift a key can have versions of which none is current.
  if (first !== undefined && !first.isLatest && !first.isDeleteMarker)
    versions.unshift({
      ...first,
      versionId: `${first.versionId}.deleted`,
      size: 0,
      isDeleteMarker: true,
    });
  if (keepsOrders(versions, config.restoredUs)) return versions;
  let timeUs = 0;
  const ordered = versions.reverse().map((version) => {
    timeUs = Math.max(timeUs + 1, version.createdUs ?? version.modifiedUs);
    return {
      ...version,
      order: orderOf(importedOrderUs, orderOf(timeUs, listedDigest(version).slice(0, 6))),
    };
  });
  return ordered.reverse();
}

/**
 * Replication identifies and ranks versions by their orders, so a restore keeps the orders. That is
 * impossible if the newest version is not current, or if the clock is behind and local writes would
 * rank lower.
 */
function keepsOrders(versions: readonly SourceVersion[], restoredUs = 0): versions is History {
  return versions.every(
    ({ order }, at) =>
      order !== undefined &&
      order > (versions[at - 1]?.order ?? '') &&
      orderTimeUs(order) < restoredUs,
  );
}

/** Undefined if the version was deleted after it was listed. */
export async function findAtSource(
  active: ActiveImport,
  { name, versionId, modifiedUs, fetched }: SourceVersion,
): Promise<SourceObject | undefined> {
  const sourceObject =
    fetched ?? (await active.source.find(name, active.config.hasVersions ? versionId : undefined));
  if (sourceObject === undefined) return undefined;
  const { versionId: _, ...info } = sourceObject.info;
  // Headers have whole seconds, listings have fractions.
  const isSameTime = Math.abs(info.modifiedUs - modifiedUs) < 1_000_000;
  return { ...sourceObject, info: isSameTime ? { ...info, modifiedUs } : info };
}
