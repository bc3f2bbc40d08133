/** Renaming, copying and moving objects: what can be checked before the first copy. */

import { integer, size } from '../../i18n/index.ts';
import { p } from '../../i18n/pages.ts';
import { expandFolders, type ObjectEntry } from './listing.ts';
import { copyBytesMax, storedAt } from './objects.ts';

export interface Relocation {
  readonly bucket: string;
  readonly entries: readonly ObjectEntry[];
  readonly target: string;
  /** In each key, `to` replaces the prefix `from`. */
  readonly from: string;
  readonly to: string;
  readonly isMove: boolean;
}

export interface RelocationPlan {
  readonly objects: readonly ObjectEntry[];
  /** Keys at the destination that are in the way. */
  readonly taken: readonly string[];
  /** The keys of the objects that the destination already has, as after a stopped copy. */
  readonly present: ReadonlySet<string>;
}

const objectsMax = 100_000;

export const targetKey = ({ from, to }: Relocation, key: string): string =>
  to + key.slice(from.length);

/** Whether `path` would give a key a nameless folder, or one that a browser cannot address. */
export const hasBadSegment = (path: string): boolean =>
  path.split('/').some((segment) => /^\.{0,2}$/.test(segment));

export async function planRelocation(
  relocation: Relocation,
  signal: AbortSignal,
): Promise<RelocationPlan> {
  const byTarget = new Map<string, ObjectEntry>();
  for await (const batch of expandFolders(relocation.bucket, relocation.entries)) {
    signal.throwIfAborted();
    for (const entry of batch) {
      if (entry.bytes > copyBytesMax)
        throw new Error(p.buckets.tooLargeToCopy(entry.key, size(copyBytesMax)));
      byTarget.set(targetKey(relocation, entry.key), entry);
    }
    if (byTarget.size > objectsMax) throw new Error(p.buckets.tooMany(integer(objectsMax)));
  }
  const taken: string[] = [];
  const present = new Set<string>();
  const targets = relocation.entries.map((one) => ({
    ...one,
    key: targetKey(relocation, one.key),
  }));
  for await (const found of storedAt(relocation.target, targets)) {
    signal.throwIfAborted();
    const source = byTarget.get(found.key);
    if (source === undefined) continue;
    // A move would delete the source, whose metadata and tags the other object may lack.
    const isMarker = source.key.endsWith('/') && source.bytes === 0;
    if (isSameContent(source, found) && (isMarker || !relocation.isMove)) present.add(source.key);
    else taken.push(found.key);
  }
  return { objects: [...byTarget.values()], taken, present };
}

const isSameContent = (one: ObjectEntry, other: ObjectEntry): boolean =>
  one.stamp?.etag !== undefined && one.stamp.etag === other.stamp?.etag;
