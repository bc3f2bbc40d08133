/** What verification reports. `pileus verify --json` and `status --json` print it. */

import type { ItemName, Lack, StoredBucket } from '#objects';
import type { BlobCondition } from '#quorum';

/**
 * - `lost`: every device has answered, and the data cannot be read from them.
 * - `unavailable`: it cannot be read now, and a device that is away may have it.
 * - `degraded`: it can be read, but lacks a replica or a fragment.
 */
export type DamageState = Exclude<BlobCondition['state'], 'intact'>;

export type ByteRange = readonly [offset: number, length: number];

export type VolumePoint =
  | { readonly kind: 'volume' }
  | { readonly kind: 'snapshot'; readonly id: string; readonly name: string }
  | { readonly kind: 'history'; readonly atUs: number };

export interface StoredVolume {
  readonly project: string;
  readonly id: string;
  readonly name: string;
}

/** Identifies what was checked, so that it can be checked again. */
export type Subject =
  | {
      readonly of: 'item';
      readonly bucket: StoredBucket;
      readonly item: ItemName;
      /** The devices' checksums match, so only decompressing shows the damage. */
      readonly hasBadFrames?: true;
    }
  | { readonly of: 'volume'; readonly volume: StoredVolume; readonly point: VolumePoint }
  /** Listings that failed. */
  | { readonly of: 'bucket'; readonly bucket: StoredBucket }
  | { readonly of: 'project'; readonly project: string; readonly what: 'buckets' | 'volumes' }
  | { readonly of: 'cluster' };

/** What the repair has learned about the other copies of something that is still lost. */
export interface Search {
  /** Set while a copy may exist: the places that are known to have one, or did not answer. */
  readonly copiesIn?: readonly string[];
  /** Why the repair from those places has failed. */
  readonly obstacle?: string;
  /** The places that were asked, if none has an intact copy. */
  readonly noCopyIn?: readonly string[];
}

export interface Damage extends Search {
  readonly subject: Subject;
  readonly state: DamageState;
  /** Set if the item's own data is intact, but cannot be read without the thing named here. */
  readonly lacks?: Lack['lacks'];
  /** Which key or segment that is, or why a row could not be read. */
  readonly cause?: string;
  /** Absent if the whole item is affected. `bytes` also counts ranges beyond `rangesMax`. */
  readonly ranges?: readonly ByteRange[];
  readonly bytes?: number;
}

export interface Finding extends Search {
  readonly state: DamageState;
  /** `bucket`, `project` and `cluster` stand for contents that could not be listed. */
  readonly kind:
    | ItemName['kind']
    | VolumePoint['kind']
    | 'image'
    | 'backup'
    | 'bucket'
    | 'project'
    | 'cluster';
  /** Names the item in words, with the user's text as it is. */
  readonly what: string;
  readonly remedy: string;
  readonly projectId?: string | undefined;
  readonly project?: string | undefined;
  readonly bucket?: string;
  readonly key?: string;
  readonly versionId?: string | undefined;
  readonly uploadId?: string;
  readonly part?: number;
  readonly volumeId?: string;
  readonly volume?: string;
  readonly snapshotId?: string;
  readonly imageId?: string | undefined;
  readonly lacks?: Lack['lacks'];
  readonly cause?: string;
  readonly ranges?: readonly ByteRange[];
  readonly bytes?: number;
}

/** Something that was lost, and has been restored. */
export interface Repair extends Omit<Finding, 'state' | 'remedy'> {
  /** The place, such as `region oslo`. */
  readonly from: string;
  /** In ISO 8601. */
  readonly repairedAt: string;
}

export interface Counts extends Record<DamageState, number> {
  buckets: number;
  /** Includes versions, and the parts of unfinished uploads. */
  objects: number;
  /** The objects with a customer's key (SSE-C). Absent if there are none. */
  unopened?: number;
  /** The objects in `lost` that are large objects and lack a segment. Absent if there are none. */
  withoutSegment?: number;
  /** What was lost, and has been restored from another copy. Absent if there is none. */
  repaired?: number;
  volumes: number;
  snapshots: number;
}

export const noCounts = (): Counts => ({
  buckets: 0,
  objects: 0,
  volumes: 0,
  snapshots: 0,
  lost: 0,
  unavailable: 0,
  degraded: 0,
});

export function countDamage(counts: Counts, { state, lacks }: Damage, change: 1 | -1): void {
  counts[state] += change;
  if (state !== 'lost' || lacks !== 'segment') return;
  counts.withoutSegment = (counts.withoutSegment ?? 0) + change;
  if (counts.withoutSegment === 0) delete counts.withoutSegment;
}

export interface VerificationStatus {
  /** `due`: something may have caused damage since the last check began. */
  readonly state: 'current' | 'due' | 'running' | 'off';
  /** When the last check of everything ended, in ISO 8601. Null if none has. */
  readonly completedAt: string | null;
  /** Null while the number is not known: before the first check, and after an accepted loss. */
  readonly lost: number | null;
  /**
   * What the last check could not judge, because devices were away. Null before the first check.
   */
  readonly unavailable: number | null;
  /** A loss was accepted, and no check has judged everything since. */
  readonly isLossUnchecked: boolean;
  /** The first few of the lost items. */
  readonly findings: readonly Finding[];
  /** The latest repairs of the past week, the newest last. Absent if there are none. */
  readonly repairs?: readonly Repair[];
}

export const rangesMax = 1000;

export function withRanges(all: Iterable<ByteRange>): Pick<Damage, 'ranges' | 'bytes'> {
  const ranges: ByteRange[] = [];
  let bytes = 0;
  for (const [offset, length] of all) {
    bytes += length;
    const [lastOffset = 0, lastLength = -1] = ranges.at(-1) ?? [];
    if (lastOffset + lastLength === offset) ranges.splice(-1, 1, [lastOffset, lastLength + length]);
    else if (ranges.length < rangesMax) ranges.push([offset, length]);
  }
  return { ranges, bytes };
}

/** A version keeps its key when it stops being the current one. */
export function keyOf(subject: Subject): string {
  if (subject.of !== 'item') return JSON.stringify(subject);
  const { bucket, item } = subject;
  const which = item.kind === 'part' ? [item.uploadId, item.part] : [item.versionId ?? 'null'];
  return JSON.stringify([bucket.id, item.name, ...which]);
}
