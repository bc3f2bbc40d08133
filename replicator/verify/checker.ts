/** Runs a check in batches of about a second, each under a new view of the devices. */

import { type Clock, inParallel } from '#common';
import type { ObjectService, StoredBucket } from '#objects';
import type { KeyHasher } from '#quorum';
import type { DeviceService, PartitionName } from '#wire';
import type { ReplicatorSettings } from '../settings.ts';
import { type Names, serviceProject } from './describe.ts';
import { DeviceView, type VerifiedRing } from './device-view.ts';
import { type Counts, countDamage, type Damage, noCounts, type Subject } from './findings.ts';
import { Judge, type Storage, type VolumeReader } from './judge.ts';
import { allPartitionKeys, type KeyFilter } from './partition-keys.ts';
import type { Depth } from './probe.ts';
import { sortedItemsMax } from './read-queue.ts';
import { type Position, projectOf, type Scope, type Step, type WalkParts, walk } from './walk.ts';

export interface CheckerParts {
  /** Both values are replaced when the ring changes. */
  readonly membership: {
    readonly view: VerifiedRing;
    readonly devices: ReadonlyMap<number, DeviceService>;
  };
  readonly cluster: Storage;
  /** Has the master key, and opens the segments of large objects. */
  readonly objects: ObjectService;
  /** A client that needs no quorum, and reads from the devices that `isLeft` accepts. */
  openRemains(isLeft: (device: number) => boolean): Storage & { close(): Promise<void> };
  /** For forecasts, which must also read the devices that a member without a quorum holds back. */
  readonly whileHeld?: (device: DeviceService) => DeviceService;
  readVolumes(store: Storage): VolumeReader;
  readonly hasher: KeyHasher;
  readonly names: Names;
  /** The service project's bucket of objects that keep the blobs of volumes. */
  readonly holdBucket: string;
  readonly clock: Clock;
  readonly settings: Pick<ReplicatorSettings, 'callTimeoutMs' | 'settleMs'>;
}

export interface CheckOptions extends Pick<WalkParts, 'skipsRest'> {
  readonly scope: Scope;
  readonly depth: Depth;
  readonly namesDegraded: boolean;
  readonly skipsSegments?: boolean;
  /** Judges as if the devices that are away, and these devices, were lost for good. */
  readonly assumedLost?: ReadonlySet<number> | undefined;
  readonly onRead?: (bytes: number) => void;
  readonly onStep?: (step: Step) => void;
  readonly signal?: AbortSignal | undefined;
}

export interface CheckProgress {
  readonly position?: Position | undefined;
  readonly counts: Counts;
  /** Set once the walk has reported that it may be missing buckets or volumes. */
  readonly hasGap?: boolean;
}

export interface Batch extends CheckProgress {
  readonly damage: readonly Damage[];
  readonly isDone: boolean;
}

const batchMs = 1000;
/** A batch ends after the step that reaches this many findings. */
const batchFindings = 1000;

export const atStart = (): CheckProgress => ({ position: undefined, counts: noCounts() });

export class Checker {
  private readonly parts: CheckerParts;

  constructor(parts: CheckerParts) {
    this.parts = parts;
  }

  batch(from: CheckProgress, options: CheckOptions): Promise<Batch> {
    const { clock, membership } = this.parts;
    const startedMs = clock.monotonicMs();
    return this.withJudge(options, async (judge, view) => {
      // A hung device delays the survey, which must not take most of the time.
      const endMs = clock.monotonicMs() + Math.max(batchMs, 4 * (clock.monotonicMs() - startedMs));
      const counts = { ...from.counts };
      const damage: Damage[] = [];
      let { position, hasGap = false } = from;
      const deepRows = view.hasHardDisks ? sortedItemsMax : 32;
      const pageRows = options.depth === 'bytes' ? deepRows : 500;
      const isInternal = (bucket: StoredBucket) => this.isInternal(bucket);
      const ended = (isDone: boolean) => ({ position, counts, hasGap, damage, isDone });
      for await (const step of walk({ ...options, view, judge, pageRows, isInternal }, position)) {
        // Under another ring, the data may be on devices that this view does not have.
        if (step.damage.length > 0 && membership.view !== view.ring) return ended(false);
        const found = step.damage.filter(({ subject }) => subject.of !== 'cluster' || !hasGap);
        hasGap ||= found.some(({ subject }) => subject.of === 'cluster');
        for (const name of ['buckets', 'objects', 'volumes', 'snapshots'] as const)
          counts[name] += step.counts[name] ?? 0;
        if (step.counts.unopened) counts.unopened = (counts.unopened ?? 0) + step.counts.unopened;
        for (const one of found) {
          countDamage(counts, one, 1);
          damage.push(one);
        }
        options.onStep?.(step);
        if (step.position === undefined) continue;
        position = step.position;
        const isFull = damage.length >= batchFindings;
        if (isFull || clock.monotonicMs() >= endMs) return ended(false);
      }
      return ended(true);
    });
  }

  /** Judges earlier findings again. Findings that are no longer damaged give undefined. */
  again(subjects: readonly Subject[], signal?: AbortSignal): Promise<(Damage | undefined)[]> {
    return this.withPresentJudge(signal, async (judge) => {
      const now: (Damage | undefined)[] = subjects.map(() => undefined);
      await inParallel([...subjects.entries()], 4, async ([at, subject]) => {
        now[at] = await judge.again(subject);
      });
      return now;
    });
  }

  withPresentJudge<T>(signal: AbortSignal | undefined, run: (judge: Judge) => Promise<T>) {
    return this.withJudge({ scope: {}, depth: 'files', namesDegraded: false, signal }, run);
  }

  async *partitionKeys(isWanted: KeyFilter): AsyncGenerator<PartitionName, void> {
    const { membership, clock, settings } = this.parts;
    const { view: ring, devices } = membership;
    const parts = { ring, devices, clock, timeoutMs: settings.callTimeoutMs, assumesLost: false };
    yield* allPartitionKeys(await DeviceView.survey(parts), isWanted);
  }

  private async withJudge<T>(
    options: CheckOptions,
    run: (judge: Judge, view: DeviceView) => Promise<T>,
  ): Promise<T> {
    const { membership, objects, clock, hasher, settings } = this.parts;
    const { assumedLost } = options;
    const whileHeld = assumedLost && this.parts.whileHeld;
    const left = [...membership.devices].filter(([id]) => assumedLost?.has(id) !== true);
    const view = await DeviceView.survey({
      ring: membership.view,
      devices: new Map(left.map(([id, one]) => [id, whileHeld?.(one) ?? one])),
      clock,
      timeoutMs: settings.callTimeoutMs,
      assumesLost: assumedLost !== undefined,
      signal: options.signal,
    });
    const remains = assumedLost && this.parts.openRemains((device) => view.isWhole(device));
    try {
      const store = remains ?? this.parts.cluster;
      const reading = {
        store,
        objects,
        volumes: this.parts.readVolumes(store),
        view,
        hasher,
        clock,
      };
      return await run(new Judge({ ...options, ...reading, settleMs: settings.settleMs }), view);
    } finally {
      await remains?.close();
    }
  }

  private async isInternal({ account, name }: StoredBucket): Promise<boolean> {
    const { holdBucket, names } = this.parts;
    return name === holdBucket && (await names.project(projectOf(account))) === serviceProject;
  }
}
