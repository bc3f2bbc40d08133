/** Reads a bucket with versioning as it was at an earlier time. */
import { LRUCache } from 'lru-cache';
import { Failure } from '#common';
import { backupObjectMissing } from './backup-failures.ts';
import { entriesOf } from './folder-entries.ts';
import type { S3Store } from './s3-backups.ts';
import { entryPages, type ListingRange } from './s3-listing.ts';

export interface Version {
  readonly name: string;
  readonly id: string;
  readonly atMs: number;
  /** Absent for a delete marker. */
  readonly bytes: number | undefined;
}

const rememberedMax = 10_000;

/**
 * The returned store has what the last write or deletion up to that time left, and refuses all
 * changes.
 */
export function storeAsOf(store: S3Store, asOfMs: number): S3Store {
  const known = new LRUCache<string, string>({ max: rememberedMax });
  async function* pages(range: ListingRange) {
    let decided: string | undefined;
    for await (const { versions, folders } of versionPages(store, range)) {
      const page: { name: string; bytes?: number }[] = folders.map((name) => ({ name }));
      for (const { name, id, atMs, bytes } of versions) {
        if (name === decided || atMs > asOfMs) continue;
        decided = name;
        if (bytes === undefined) continue;
        known.set(name, id);
        page.push({ name, bytes });
      }
      yield page;
    }
  }
  const findVersion = async (name: string): Promise<string | undefined> => {
    if (known.has(name)) return known.get(name);
    for await (const { versions } of versionPages(store, { prefix: name })) {
      const found = versions.find((one) => one.name !== name || one.atMs <= asOfMs);
      if (found === undefined) continue;
      if (found.name !== name || found.bytes === undefined) return undefined;
      known.set(name, found.id);
      return found.id;
    }
    return undefined;
  };
  const refuse = () => {
    const message = 'The backup target is read as of an earlier time. To change it, omit --as-of';
    return Promise.reject(new Failure('invalid', 'bad-backup-place', message));
  };
  return {
    ...store,
    pages,
    list: (prefix) => entriesOf(prefix, pages({ prefix, delimiter: '/' })),
    has: async (name) => (await findVersion(name)) !== undefined,
    get: async (name, range) => {
      const versionId = await findVersion(name);
      if (versionId === undefined) throw backupObjectMissing(name);
      return await store.get(name, range, versionId);
    },
    put: refuse,
    delete: refuse,
  };
}

/** Sorted by name, and within a name newest first. */
export async function* versionPages(
  { root, send }: S3Store,
  { prefix, delimiter, startAfter }: ListingRange,
): AsyncIterable<{ readonly versions: Version[]; readonly folders: string[] }> {
  const first = { prefix: root + prefix, delimiter, 'key-marker': startAfter && root + startAfter };
  for await (const entries of entryPages((query) => send('GET', query), 'versions', first))
    yield {
      versions: entries
        .filter((one) => one.name !== undefined)
        .map((one) => ({
          name: one.name.slice(root.length),
          id: one.versionId,
          atMs: Math.floor(one.modifiedUs / 1000),
          bytes: one.isDeleteMarker ? undefined : one.size,
        })),
      folders: entries.flatMap((one) => one.prefix?.slice(root.length) ?? []),
    };
}
