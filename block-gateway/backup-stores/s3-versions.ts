/** Reads a bucket with versioning as it was at an earlier time. */
import { XMLParser } from 'fast-xml-parser';
import { LRUCache } from 'lru-cache';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '#common';
import { backupObjectMissing } from './backup-failures.ts';
import { expectStatus } from './backup-requests.ts';
import { entriesOf } from './folder-entries.ts';
import type { S3Store } from './s3-backups.ts';
import { type ListingRange, malformedListing } from './s3-listing.ts';

export interface Version {
  readonly name: string;
  readonly id: string;
  readonly atMs: number;
  /** Absent for a delete marker. */
  readonly bytes: number | undefined;
}

const [text, optionalText] = [Type.String(), Type.Optional(Type.String())];
const listing = Type.Object({
  ListVersionsResult: Type.Object({
    IsTruncated: text,
    EncodingType: optionalText,
    NextKeyMarker: optionalText,
    NextVersionIdMarker: optionalText,
    Version: Type.Optional(
      Type.Array(
        Type.Object({
          Key: text,
          VersionId: text,
          LastModified: text,
          Size: optionalText,
          Marker: optionalText,
        }),
      ),
    ),
    CommonPrefixes: Type.Optional(Type.Array(Type.Object({ Prefix: text }))),
  }),
});
const parser = new XMLParser({
  parseTagValue: false,
  isArray: (name) => name === 'Version' || name === 'CommonPrefixes',
});
const rememberedMax = 10_000;

/** It has what the last write or deletion up to that time left, and refuses all changes. */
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

/** By name, and for each name the newest first. */
export async function* versionPages(
  { root, send }: S3Store,
  { prefix, delimiter, startAfter }: ListingRange,
): AsyncIterable<{ readonly versions: Version[]; readonly folders: string[] }> {
  for (let markers = [startAfter && root + startAfter, undefined]; ;) {
    const [key, id] = markers;
    const fields = { prefix: root + prefix, delimiter, 'key-marker': key, 'version-id-marker': id };
    const query = Object.entries(fields).map(([name, value]) =>
      value ? `&${name}=${encodeURIComponent(value)}` : '',
    );
    const response = await send('GET', `?versions=&encoding-type=url${query.join('')}`);
    expectStatus(response, [200]);
    const { isLast, next, ...page } = parsePage(response.body, root);
    yield page;
    if (isLast) return;
    if (!next[0] || next.join() === markers.join()) throw malformedListing();
    markers = next;
  }
}

function parsePage(body: Buffer, root: string) {
  try {
    // As elements of one name, versions and delete markers keep their order.
    const xml = body
      .toString()
      .replaceAll('<DeleteMarker>', '<Version><Marker/>')
      .replaceAll('</DeleteMarker>', '</Version>');
    const document: unknown = parser.parse(xml, true);
    Value.Assert(listing, document);
    const { Version = [], CommonPrefixes = [], ...result } = document.ListVersionsResult;
    const decode = (key = '') =>
      result.EncodingType === 'url' ? decodeURIComponent(key.replaceAll('+', ' ')) : key;
    const versions = Version.map((one) => ({
      name: decode(one.Key).slice(root.length),
      id: one.VersionId,
      atMs: Date.parse(one.LastModified),
      bytes: one.Marker === undefined ? Number(one.Size) : undefined,
    }));
    return {
      versions,
      folders: CommonPrefixes.map(({ Prefix }) => decode(Prefix).slice(root.length)),
      isLast: result.IsTruncated === 'false',
      next: [decode(result.NextKeyMarker), result.NextVersionIdMarker],
    };
  } catch (error) {
    throw malformedListing(error);
  }
}
