/** What the scale benchmark measures in one store, and the settings that its parts share. */
import type { BenchRun, BuiltStore } from './built-store.ts';
import { evict } from './page-cache.ts';
import { noPeaks, type Peaks, watchPeaks } from './peaks.ts';

export const jobs = ['garbage', 'repair', 'scrub'] as const;
export type Job = (typeof jobs)[number];
export const parts = [...jobs, 'requests', 'start'] as const;
export type Part = (typeof parts)[number];

export type FigureId =
  | `start_after_${'stop' | 'kill'}`
  | `${'put' | 'get' | 'list'}_cpu`
  | `${Job}_${'cpu' | 'elapsed'}`;

export interface MeasurementOptions extends BenchRun {
  /** Repetitions of each short measurement. */
  readonly rounds: number;
  /** PUTs in one round; other counts follow from it. */
  readonly requests: number;
}

export class MeasuredStore {
  readonly store: BuiltStore;
  readonly samples = new Map<FigureId, number[]>();
  readonly peaks = new Map<Part, Peaks>();
  #picked = 0;

  constructor(store: BuiltStore) {
    this.store = store;
  }

  record(id: FigureId, value: number): void {
    this.samples.set(id, [...(this.samples.get(id) ?? []), value]);
  }

  watch<T>(part: Part, work: () => Promise<T>): Promise<T> {
    const peaks = this.peaks.get(part) ?? noPeaks();
    this.peaks.set(part, peaks);
    return watchPeaks(this.store.cloud, peaks, work);
  }

  /** Picks a stored object. The golden ratio spreads successive picks evenly. */
  pick(): number {
    this.#picked += 1;
    return Math.floor(((this.#picked * 0.6180339887498949) % 1) * this.store.spec.objects);
  }
}

/** Reverses the order in every other round, so that disturbances affect both stores alike. */
export async function alternate(
  sides: readonly MeasuredStore[],
  { rounds, signal }: MeasurementOptions,
  measure: (side: MeasuredStore, round: number) => Promise<void>,
): Promise<void> {
  for (let round = 0; round < rounds; round++)
    for (const side of round % 2 === 0 ? sides : sides.toReversed()) {
      signal.throwIfAborted();
      await measure(side, round);
    }
}

/** Runs `work` with cold logs and indexes. Returns the server's CPU time and elapsed time. */
export async function timeCold(side: MeasuredStore, part: Part, work: () => Promise<void>) {
  const { cloud } = side.store;
  await evict(side.store);
  const [cpuBefore, startedMs] = [cloud.cpuSeconds(), performance.now()];
  const elapsedS = await side.watch(part, async () => {
    await work();
    return (performance.now() - startedMs) / 1000;
  });
  return { elapsedS, cpuS: cloud.cpuSeconds() - cpuBefore };
}
