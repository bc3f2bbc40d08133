/**
 * Fetches the data that a check has found lost from its other copies, and then judges the data
 * again.
 */
import { LRUCache } from 'lru-cache';
import { Failure, inParallel } from '#common';
import type { CopyPlace, CopySource, StoredBucket, StoredItem } from '#objects';
import type { BlobCondition } from '#quorum';
import type { Checker, CheckerParts } from '../checker.ts';
import { type Damage, keyOf, type StoredVolume, type Subject } from '../findings.ts';
import type { Judge } from '../judge.ts';
import { repairItem } from './repair-item.ts';
import { type Attempt, asObstacle, PlaceSearch } from './search-places.ts';

/** Restores lost segments from one copy of a volume, and fails if it restores none. */
export type VolumeRepair = (probe: (id: string) => Promise<BlobCondition>) => Promise<void>;

/** Each source lists the nearest place first. */
export interface RepairSources {
  readonly versions: readonly CopySource[];
  volumes(volume: StoredVolume): Promise<readonly CopyPlace<VolumeRepair>[]>;
}

export interface RepairParts extends Pick<CheckerParts, 'objects' | 'clock'> {
  /** The sources serve one round of repairs. */
  openSources(): Promise<RepairSources>;
}

export interface RepairRound {
  /** For each damage that was given, what is left of it. */
  readonly left: readonly (Damage | undefined)[];
  readonly repaired: readonly (Damage & { readonly from: string })[];
}

interface Round {
  readonly judge: Judge;
  readonly search: PlaceSearch;
  readonly sources: RepairSources;
  /** One attempt serves a volume with all its snapshots. */
  readonly volumes: Map<string, Promise<Attempt>>;
}

interface Remembered {
  readonly attempt: Attempt;
  readonly pauseMs: number;
  readonly untilMs: number;
}

const itemsAtOnce = 2;
const rememberedMax = 10_000;
/**
 * The pause before the next attempt. It doubles, since each attempt may cost requests to a backup's
 * target.
 */
const pauseMsMin = 3_000;
const pauseMsMax = 600_000;
const pauseWithoutCopyMs = 6 * 3_600_000;

export class Repairer {
  private readonly parts: RepairParts;
  private readonly checker: Checker;
  private readonly attempts = new LRUCache<string, Remembered>({ max: rememberedMax });

  constructor(parts: RepairParts, checker: Checker) {
    this.parts = parts;
    this.checker = checker;
  }

  /** Unless `isForced`, what has failed recently keeps the result of that attempt. */
  async repair(
    all: readonly (Damage | undefined)[],
    { isForced, signal }: { readonly isForced: boolean; readonly signal?: AbortSignal | undefined },
  ): Promise<RepairRound> {
    const lost = all.flatMap((damage) => (damage?.state === 'lost' ? damage : []));
    const due = lost.filter(({ subject }) => isForced || this.isDue(subject));
    const origins = due.length > 0 ? await this.attemptAll(due, signal) : new Map<Damage, string>();
    // A large object returns with its segments, and a snapshot with its volume.
    const subjects = origins.size > 0 ? lost.map(({ subject }) => subject) : [];
    const judged = subjects.length > 0 ? await this.checker.again(subjects, signal) : lost;
    const now = new Map(lost.map((damage, at) => [damage, judged[at]]));
    const repaired: RepairRound['repaired'][number][] = [];
    const left = all.map((damage) => {
      if (damage === undefined || !now.has(damage)) return damage;
      const [rest, from, key] = [now.get(damage), origins.get(damage), keyOf(damage.subject)];
      const { from: _, ...search } = this.attempts.get(key)?.attempt ?? {};
      if (rest !== undefined && rest.state !== 'degraded') return { ...rest, ...search };
      this.attempts.delete(key);
      if (from !== undefined) repaired.push({ ...damage, from });
      return undefined;
    });
    return { left, repaired };
  }

  private isDue(subject: Subject): boolean {
    return (this.attempts.get(keyOf(subject))?.untilMs ?? 0) <= this.parts.clock.monotonicMs();
  }

  /** Returns the place from which each item was restored. */
  private async attemptAll(due: readonly Damage[], signal: AbortSignal | undefined) {
    const origins = new Map<Damage, string>();
    let sources: Promise<RepairSources> | undefined;
    await this.checker.withPresentJudge(signal, (judge) => {
      const round = { judge, search: new PlaceSearch(), volumes: new Map() };
      return inParallel(due, itemsAtOnce, async (damage) => {
        signal?.throwIfAborted();
        sources ??= this.parts.openSources();
        const attempt = await sources
          .then((open) => this.attempt({ ...round, sources: open }, damage))
          .catch(
            (error: unknown): Attempt => ({ copiesIn: [], obstacle: asObstacle(error).sentence }),
          );
        this.remember(damage.subject, attempt);
        if (attempt.from !== undefined) origins.set(damage, attempt.from);
      });
    });
    return origins;
  }

  private remember(subject: Subject, attempt: Attempt): void {
    const beforeMs = this.attempts.get(keyOf(subject))?.pauseMs ?? 0;
    const pauseMs = Math.min(pauseMsMax, Math.max(pauseMsMin, 2 * beforeMs));
    const waitMs = attempt.copiesIn === undefined ? pauseWithoutCopyMs : pauseMs;
    const untilMs = this.parts.clock.monotonicMs() + waitMs;
    this.attempts.set(keyOf(subject), { attempt, pauseMs, untilMs });
  }

  private async attempt(round: Round, damage: Damage): Promise<Attempt> {
    const { subject } = damage;
    if (subject.of === 'volume') return await this.attemptVolume(round, subject.volume);
    if (subject.of !== 'item') return {};
    const item = await round.judge.buckets.find(subject.bucket, subject.item);
    return item ? await this.attemptItem(round, { ...damage, bucket: subject.bucket, item }) : {};
  }

  private attemptVolume({ judge, search, sources, volumes }: Round, volume: StoredVolume) {
    return volumes.getOrInsertComputed(volume.id, async () =>
      search.run(await sources.volumes(volume), (repair) => repair((id) => judge.probe(id))),
    );
  }

  private async attemptItem(
    { judge, search, sources }: Round,
    { bucket, item, subject, ranges, lacks }: Damage & { bucket: StoredBucket; item: StoredItem },
  ): Promise<Attempt> {
    const { objects } = this.parts;
    const { info, blobs } = item;
    const restoreRow = (body: Buffer) => judge.restoreRow(bucket, item, body);
    // The part of an unfinished upload has no other copy.
    if (info === undefined) return {};
    const container = await objects.containers.open(bucket.account, bucket.name);
    const places = await Promise.all(sources.versions.map((source) => source(container, info)));
    const hasBadFrames = subject.of === 'item' && subject.hasBadFrames === true;
    const lost = {
      ref: { container, name: info.name },
      hasBadFrames,
      info,
      blobs,
      ranges,
      restoreRow,
    };
    return await search.run(places.flat(), async (copy) => {
      if (lacks === undefined) return await repairItem(objects.internals.context, lost, copy);
      const message = `Repair cannot replace the ${lacks} that the object lacks. Download the object from that copy, and upload it again`;
      throw new Failure('conflict', 'repair-impossible', message);
    });
  }
}
