/**
 * Judges objects and volumes under one view of the devices.
 *
 * Invariant: damage is reported only if the row refers to the same blobs before and after they are
 * probed. Blobs are deleted only after their rows have changed, so an object that is deleted or
 * replaced meanwhile is never reported.
 */

import { type Clock, inParallel, isFailure, messageOf } from '#common';
import {
  BucketContents,
  hasDependencies,
  type ItemName,
  ItemOpener,
  type ObjectService,
  type StoredBucket,
  type StoredItem,
} from '#objects';
import { type BlobCondition, type Blobs, type Tables, worseState } from '#quorum';
import {
  type ByteRange,
  type Damage,
  type DamageState,
  type StoredVolume,
  type Subject,
  type VolumePoint,
  withRanges,
} from './findings.ts';
import { type ProbeParts, probeBlob, probeRow } from './probe.ts';
import { sortedItemsMax } from './read-queue.ts';
import { restoreRow } from './repair/restore-row.ts';

export interface Storage {
  readonly tables: Tables;
  readonly blobs: Blobs;
}

/** The block gateway's `VolumeContents`. */
export interface VolumeReader {
  readonly rootTable: string;
  volumes(project: string, after: string | undefined): AsyncIterable<Omit<StoredVolume, 'project'>>;
  points(volumeId: string): Promise<readonly VolumePoint[]>;
  assess(
    volumeId: string,
    point: VolumePoint,
    probe: (id: string) => Promise<BlobCondition>,
  ): Promise<{ readonly state: DamageState; readonly ranges?: Iterable<ByteRange> } | undefined>;
}

export interface JudgeParts extends ProbeParts {
  readonly store: Storage;
  readonly objects: ObjectService;
  /** Set for a forecast, whose `store` has only the devices that would be left. */
  readonly assumedLost?: ReadonlySet<number> | undefined;
  readonly volumes: VolumeReader;
  readonly clock: Clock;
  /** How long the last replica of a write may take. */
  readonly settleMs: number;
  /** Otherwise degraded objects are left to repair, and not read again. */
  readonly namesDegraded: boolean;
  readonly skipsSegments?: boolean;
}

type Verdict = Omit<Damage, 'subject'> & { readonly hasBadFrames?: true };

const attemptsMax = 3;
const recentUs = 10_000_000;

export class Judge {
  readonly buckets: BucketContents;
  readonly volumes: VolumeReader;
  private readonly parts: JudgeParts;
  private readonly opener: ItemOpener;
  private readonly atOnce: number;

  constructor(parts: JudgeParts) {
    this.parts = parts;
    this.buckets = new BucketContents(parts.store.tables, parts.clock);
    this.volumes = parts.volumes;
    this.opener = new ItemOpener(parts.objects.internals.context, {
      objects: parts.objects,
      tables: parts.store.tables,
      isForecast: parts.assumedLost !== undefined,
      readsSegments: parts.skipsSegments !== true,
      isReadable: async (id) => ['intact', 'degraded'].includes((await probeBlob(parts, id)).state),
    });
    const readsAtOnce = parts.view.hasHardDisks ? sortedItemsMax : 4;
    this.atOnce = parts.depth === 'bytes' ? readsAtOnce : 16;
  }

  async items(bucket: StoredBucket, items: readonly StoredItem[]): Promise<Damage[]> {
    const { clock, settleMs, namesDegraded } = this.parts;
    const doubted = new Set<StoredItem>();
    const stored = items.filter((item) => hasDependencies(item) || this.readsRowOf(item));
    await inParallel(stored, this.atOnce, async (item) => {
      const verdict = await this.probeItem(bucket, item);
      if (verdict !== undefined && (namesDegraded || verdict.state !== 'degraded'))
        doubted.add(item);
    });
    const isRecent = ({ row }: StoredItem) => clock.nowUs() - row.version.timeUs < recentUs;
    if ([...doubted].some(isRecent)) await clock.sleep(settleMs);
    const found = new Map<StoredItem, Damage>();
    await inParallel([...doubted], this.atOnce, async (item) => {
      const damage = await this.item(bucket, item.name);
      // A current version may be in both tables, and is reported for the table that a read uses.
      if (damage?.subject.of === 'item' && damage.subject.item.kind === item.name.kind)
        found.set(item, damage);
    });
    return stored.flatMap((item) => found.get(item) ?? []);
  }

  /** The states of one volume share most of their blobs, which are probed once. */
  async volume(volume: StoredVolume, points: readonly VolumePoint[]): Promise<Damage[]> {
    const found: Damage[] = [];
    const { clock, settleMs, namesDegraded, view } = this.parts;
    const waitsForWrites = namesDegraded && view.away.size === 0;
    const intact = new Set<string>();
    for (const point of points) {
      const subject: Subject = { of: 'volume', volume, point };
      const damage = await orUnavailable(subject, async () => {
        const assess = () => this.volumes.assess(volume.id, point, this.probeOnce(intact));
        let verdict = await assess();
        // The last replica of a new checkpoint may still be on its way.
        if (verdict?.state === 'degraded' && point.kind === 'volume' && waitsForWrites)
          verdict = await clock.sleep(settleMs).then(assess);
        if (verdict === undefined) return undefined;
        return { subject, state: verdict.state, ...(verdict.ranges && withRanges(verdict.ranges)) };
      });
      if (damage !== undefined && (namesDegraded || damage.state !== 'degraded'))
        found.push(damage);
    }
    return found;
  }

  /** The present state of an earlier finding. */
  async again(subject: Subject): Promise<Damage | undefined> {
    if (subject.of === 'item')
      return await this.item(subject.bucket, subject.item, subject.hasBadFrames);
    return subject.of === 'volume'
      ? (await this.volume(subject.volume, [subject.point]))[0]
      : undefined;
  }

  probe(blobId: string): Promise<BlobCondition> {
    return probeBlob(this.parts, blobId);
  }

  async restoreRow(bucket: StoredBucket, item: StoredItem, body: Buffer): Promise<void> {
    for (const ref of await this.buckets.locate(bucket, item))
      await restoreRow(this.parts, ref, { version: item.row.version, body });
  }

  private item(
    bucket: StoredBucket,
    name: ItemName,
    unpacks?: boolean,
  ): Promise<Damage | undefined> {
    return orUnavailable(
      { of: 'item', bucket, item: name },
      async (): Promise<Damage | undefined> => {
        let item = await this.buckets.find(bucket, name);
        for (let attempt = 1; item !== undefined && attempt <= attemptsMax; attempt++) {
          const found = await this.probeItem(bucket, item, unpacks);
          if (found === undefined) return undefined;
          const { hasBadFrames, ...verdict } = found;
          const later = await this.buckets.find(bucket, name);
          if (later !== undefined && contentOf(later) === contentOf(item))
            return {
              subject: {
                of: 'item',
                bucket,
                item: later.name,
                ...(hasBadFrames && { hasBadFrames }),
              },
              ...verdict,
            };
          item = later;
        }
        return undefined;
      },
    );
  }

  private async probeItem(
    bucket: StoredBucket,
    item: StoredItem,
    unpacks = this.parts.depth === 'bytes',
  ): Promise<Verdict | undefined> {
    const own = await this.probeData(bucket, item);
    if (own !== undefined && own.state !== 'degraded') return own;
    try {
      const isUnpacked = unpacks && this.parts.assumedLost === undefined;
      if (isUnpacked && !(await this.opener.unpacks(item)))
        return { state: this.parts.view.isUncertain ? 'unavailable' : 'lost', hasBadFrames: true };
      const lack = await this.opener.check(bucket, item);
      return lack ? { state: this.parts.view.isUncertain ? 'unavailable' : 'lost', ...lack } : own;
    } catch (error) {
      return unavailableFor(error);
    }
  }

  private async probeData(bucket: StoredBucket, item: StoredItem): Promise<Verdict | undefined> {
    const ofRow = this.readsRowOf(item) ? await this.rowState(bucket, item) : 'intact';
    const states: BlobCondition['state'][] = [];
    for (const { id } of item.blobs) states.push((await probeBlob(this.parts, id)).state);
    const state = states.reduce(worseState, ofRow);
    if (state === 'intact') return undefined;
    if (state === ofRow || states.every((one) => one === state)) return { state };
    let end = 0;
    const ranges = item.blobs.flatMap(({ length }, at): ByteRange[] => {
      end += length;
      return states[at] === state ? [[end - length, length]] : [];
    });
    return { state, ...withRanges(ranges) };
  }

  private readsRowOf({ row }: StoredItem): boolean {
    return this.parts.depth === 'bytes' || this.parts.view.mayBeQuarantined(row.sort);
  }

  private async rowState(bucket: StoredBucket, item: StoredItem): Promise<BlobCondition['state']> {
    for (const ref of await this.buckets.locate(bucket, item)) {
      const { state, isFound } = await probeRow(this.parts, ref);
      if (isFound) return state;
    }
    return 'intact';
  }

  /** Only `intact` is shared between states: a later row may need what was not yet uploaded. */
  private probeOnce(intact: Set<string>): (id: string) => Promise<BlobCondition> {
    const others = new Map<string, BlobCondition>();
    return async (id) => {
      if (intact.has(id)) return { state: 'intact', isFound: true };
      const condition = others.get(id) ?? (await probeBlob(this.parts, id));
      if (condition.state === 'intact') intact.add(id);
      else if (condition.isFound) others.set(id, condition);
      return condition;
    };
  }
}

/** A row that cannot be read leaves its subject unknown. */
async function orUnavailable<T>(subject: Subject, run: () => Promise<T>): Promise<T | Damage> {
  try {
    return await run();
  } catch (error) {
    return unavailable(subject, error);
  }
}

export function unavailable(subject: Subject, error: unknown): Damage {
  return { subject, ...unavailableFor(error) };
}

function unavailableFor(error: unknown): Verdict {
  if (!isFailure(error) || error.kind === 'bug') throw error;
  return { state: 'unavailable', cause: messageOf(error) };
}

/** An inline body changes with its row. */
const contentOf = ({ blobs, row }: StoredItem): string =>
  blobs.length === 0 ? JSON.stringify(row.version) : blobs.map(({ id }) => id).join();
