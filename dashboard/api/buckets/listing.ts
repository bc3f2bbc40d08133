/** Lists buckets and objects through Swift, which adds sizes, content types and reverse order. */

import { Collection, type Named } from '../../live/collection.ts';
import { call } from '../http.ts';
import { accountPath, swiftPath } from './requests.ts';

export interface Bucket extends Named {
  readonly count: number;
  readonly bytes: number;
}

export interface Stamp {
  readonly etag: string | undefined;
  /** An HTTP date. */
  readonly modified: string;
}

export interface ObjectEntry {
  /** `BUCKET/KEY` */
  readonly id: string;
  readonly key: string;
  readonly isFolder: boolean;
  readonly bytes: number;
  readonly modified: string | undefined;
  /** Tells the object from an object that replaces it. Undefined for a folder. */
  readonly stamp: Stamp | undefined;
  readonly type: string;
  /** A Swift static large object, whose data is stored in segment objects. */
  readonly isSegmented: boolean;
}

interface Listed {
  readonly name: string;
  readonly subdir?: string;
  readonly count: number;
  readonly bytes?: number;
  readonly hash?: string;
  readonly last_modified?: string;
  readonly content_type?: string;
  readonly slo_etag?: string;
  readonly symlink_path?: string;
}

export const listingMax = 1_000;

export const buckets = new Collection<Bucket>(async () => {
  const all: Bucket[] = [];
  for (;;) {
    const query = new URLSearchParams({
      format: 'json',
      limit: String(listingMax),
      marker: all.at(-1)?.name ?? '',
    });
    const page = await call<readonly Listed[]>(`${accountPath()}?${query}`);
    all.push(...page.map(({ name, count, bytes = 0 }) => ({ id: name, name, count, bytes })));
    if (page.length < listingMax) return all;
  }
});

export async function listObjects(
  bucket: string,
  parameters: Readonly<Record<string, string>>,
): Promise<readonly ObjectEntry[]> {
  const query = new URLSearchParams({ format: 'json', ...parameters });
  const listed = await call<readonly Listed[]>(`${swiftPath(bucket)}?${query}`, {
    mayBeRefused: true,
  });
  return listed.map((entry) => ({
    id: `${bucket}/${entry.subdir ?? entry.name}`,
    key: entry.subdir ?? entry.name,
    isFolder: entry.subdir !== undefined,
    bytes: entry.bytes ?? 0,
    modified: entry.last_modified,
    stamp: stampOf(entry),
    type: entry.content_type ?? '',
    isSegmented: entry.slo_etag !== undefined && entry.symlink_path === undefined,
  }));
}

function stampOf({ last_modified, symlink_path, slo_etag, hash }: Listed): Stamp | undefined {
  if (last_modified === undefined) return undefined;
  return {
    // A symlink may be listed with the ETag of its target.
    etag: symlink_path === undefined ? (slo_etag ?? hash) : undefined,
    modified: new Date(`${last_modified.slice(0, 19)}Z`).toUTCString(),
  };
}

function* inBatches<T>(all: readonly T[]): Generator<readonly T[]> {
  for (let at = 0; at < all.length; at += listingMax) yield all.slice(at, at + listingMax);
}

/** The given objects and everything below the given folders, in batches. */
export async function* expandFolders(
  bucket: string,
  entries: readonly ObjectEntry[],
): AsyncGenerator<readonly ObjectEntry[]> {
  yield* inBatches(entries.filter(({ isFolder }) => !isFolder));
  for (const { key: prefix } of entries.filter(({ isFolder }) => isFolder))
    for (let marker: string | undefined = ''; marker !== undefined;) {
      const batch = await listObjects(bucket, { prefix, marker, limit: String(listingMax) });
      yield batch;
      marker = batch[listingMax - 1]?.key;
    }
}
