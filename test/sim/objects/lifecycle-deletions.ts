/** Adds lifecycle deletions to a key's history, where the model checks them against the rule. */
import { isFailure, type Random, type VirtualClock } from '#common';
import {
  type DeleteOptions,
  type DeleteOutcome,
  type ObjectRef,
  ruleNoLongerApplies,
} from '#objects';
import { record } from '../simulation/record.ts';
import type { Contents } from './contents.ts';
import type { KeyHistory } from './key-history.ts';
import { lifecycleDayMs } from './model-container.ts';
import { expires, expiresVersion } from './versions-model.ts';

export interface LifecycleDeletionsParts {
  readonly time: VirtualClock;
  readonly random: Random;
  readonly contents: Contents;
  readonly names: () => readonly KeyHistory[];
  /** Makes a client change the key. */
  readonly disturb: (name: KeyHistory) => Promise<void>;
}

/** The maximum clock skew of API nodes. */
const skewMs = 5_000;

export class LifecycleDeletions {
  isPaused = false;
  private inFlight = 0;
  private readonly parts: LifecycleDeletionsParts;

  constructor(parts: LifecycleDeletionsParts) {
    this.parts = parts;
  }

  get isIdle(): boolean {
    return this.inFlight === 0;
  }

  /** Intercepts the worker's deletion. One that cannot be recorded waits for the next round. */
  async delete(
    ref: ObjectRef,
    { versionId }: DeleteOptions,
    run: () => Promise<DeleteOutcome | 'died'>,
  ): Promise<DeleteOutcome> {
    const { time, random, contents, names, disturb } = this.parts;
    const name = names().find(
      (one) => one.box.name === ref.container.name && one.name === ref.name,
    );
    if (name === undefined) throw new Error(`a rule deletes ${ref.name}, which nobody wrote`);
    // With long pages, a key may change between its listing and its deletion.
    if (random.below(2) === 0) await disturb(name);
    const version = versionId === 'null' ? versionId : name.writes.get(versionId ?? '');
    if (this.isPaused || name.isFull || (versionId !== undefined && version === undefined))
      throw ruleNoLongerApplies();
    const { write } = contents.make(0);
    let endMs = Number.POSITIVE_INFINITY;
    const isOld = (one: number | undefined) =>
      contents.madeMs(one) + lifecycleDayMs <= endMs + skewMs;
    const apply = version === undefined ? expires(write, isOld) : expiresVersion(version, isOld);
    this.inFlight += 1;
    const steps = {
      run: () =>
        run()
          .catch((error: unknown) => {
            if (!isFailure(error) || error.code !== 'condition-failed') throw error;
            return 'refused' as const;
          })
          .finally(() => {
            endMs = time.monotonicMs();
          }),
      apply: (done: DeleteOutcome | 'refused') =>
        done === 'refused' ? (state: string | undefined) => ({ next: state, isRead: true }) : apply,
      maybe: apply,
      say: (done: DeleteOutcome | 'refused') =>
        done === 'refused' ? done : (done.versionId ?? ''),
    };
    const done = await record(
      time,
      name,
      `rule deletes ${version ?? `as ${write}`}`,
      steps,
      () => undefined,
    );
    this.inFlight -= 1;
    if (done === undefined || done === 'refused') throw ruleNoLongerApplies();
    if (versionId === undefined) name.noteMarker(done.versionId, write);
    else name.writes.delete(versionId);
    return done;
  }
}
