/** A restore waits for an unreachable target for as long as it takes, and keeps its progress. */
import { type Clock, type Failure, isFailure, type Random, retry } from '#common';
import type { VolumeStore } from '../repository/file-store.ts';

export interface Patience {
  readonly clock: Clock;
  readonly random: Random;
  readonly signal: AbortSignal;
  /** Called when an outage begins, and without a failure when the outage has ended. */
  onChange?(failure?: Failure): Promise<void>;
}

const pauses = { firstMs: 1_000, maxMs: 10_000, attemptsMax: Infinity };

/** One file that the target keeps failing to return is damage, not an outage. */
export const isOutage = (error: unknown): error is Failure => isFailure(error, 'unreachable');

export function throughOutages({ onChange, ...timing }: Patience) {
  let isAway = false;
  const note = async (failure?: Failure) => {
    if (isAway === (failure !== undefined)) return;
    isAway = !isAway;
    await onChange?.(failure);
  };
  return async <T>(read: () => Promise<T>): Promise<T> => {
    const result = await retry({ ...timing, ...pauses, isRetryable: isOutage }, () =>
      read().catch(async (error: unknown) => {
        await note(isOutage(error) ? error : undefined);
        throw error;
      }),
    );
    await note();
    return result;
  };
}

export function patientStore(store: VolumeStore, patience: Patience): VolumeStore {
  const patiently = throughOutages(patience);
  return { ...store, get: (name, range) => patiently(() => store.get(name, range)) };
}
