/** Decides which volumes change their thread. Loads are shares of one core. */
import { ioOffsets } from '../nbd/io-meter.ts';

export interface ThreadState {
  /** The utilization of the thread's event loop; 0 for a worker without volumes. */
  readonly utilization: number;
  /** How many samples in a row the thread has been busy, without a move in progress. */
  readonly busySamples: number;
}

export interface VolumeState {
  /** The target, during a move. */
  readonly thread: number;
  readonly load: number;
  readonly mayMove: boolean;
  readonly quietSamples: number;
}

export interface Move<Volume> {
  readonly volume: Volume;
  readonly to: number;
}

export const sampleMs = 500;
export const busyUtilization = 0.7;
const busySamplesMin = 2;
/** A thread whose volumes together have less load is busy with something else. */
const threadLoadMin = 0.03;
const volumeLoadMin = 0.002;
/** A move must reduce the higher of the two threads' loads to this share. */
const gainShare = 0.9;

const quietSamplesMin = 30_000 / sampleMs;
const quietUtilization = 0.1;
const quietLoad = 0.0005;
/** Well below `busyUtilization`, so that a returned volume does not leave again. */
const returnUtilizationMax = 0.5;

/** An estimate from the counts of an `IoMeter`. Only its order of magnitude matters. */
export function loadOf(counts: readonly number[], elapsedMs: number): number {
  const at = (index: number) => counts[index] ?? 0;
  const { read, write, flush } = ioOffsets;
  const requestsMs = 0.01 * (at(read) + at(write)) + 0.1 * at(flush);
  const bytesMs = (0.3 * at(read + 1) + at(write + 1)) / 2 ** 20;
  return (requestsMs + bytesMs) / elapsedMs;
}

export function isQuiet(load: number, { utilization }: ThreadState): boolean {
  return load < quietLoad || utilization < quietUtilization;
}

/** At most `threadsMax` threads, the main thread included, get volumes. */
export function planMoves<Volume extends VolumeState>(
  threads: readonly ThreadState[],
  volumes: readonly Volume[],
  threadsMax: number,
): Move<Volume>[] {
  const spreading = planSpread(threads, volumes, threadsMax);
  return spreading.length > 0 ? spreading : planReturn(threads, volumes);
}

/** A saturated thread hides how much its volumes would use, so they spread as far as they can. */
function planSpread<Volume extends VolumeState>(
  threads: readonly ThreadState[],
  volumes: readonly Volume[],
  threadsMax: number,
): Move<Volume>[] {
  const loads = threads.map((state, number) => ({
    ...state,
    number,
    load: 0,
    isUsed: number === 0,
  }));
  for (const { thread, load } of volumes) {
    const own = loads[thread];
    if (own !== undefined) Object.assign(own, { load: own.load + load, isUsed: true });
  }
  const busy = loads.filter(
    (one) => one.busySamples >= busySamplesMin && one.load >= threadLoadMin,
  );
  const moves: Move<Volume>[] = [];
  for (const volume of volumes.toSorted((a, b) => b.load - a.load)) {
    const from = busy.find(({ number }) => number === volume.thread);
    if (from === undefined || !volume.mayMove || volume.load < volumeLoadMin) continue;
    if (moves.length === threads.length) break;
    const mayStart = loads.filter(({ isUsed }) => isUsed).length < threadsMax;
    // Holding a worker starts all workers with lower numbers too.
    const [to] = loads
      .filter(({ utilization, isUsed }) => utilization < busyUtilization && (isUsed || mayStart))
      .sort((a, b) => a.load - b.load || a.number - b.number);
    if (to === undefined || to.load + volume.load >= gainShare * from.load) continue;
    from.load -= volume.load;
    to.load += volume.load;
    to.isUsed = true;
    moves.push({ volume, to: to.number });
  }
  return moves;
}

/** One volume returns at a time, so that the next sample shows the effect. */
function planReturn<Volume extends VolumeState>(
  threads: readonly ThreadState[],
  volumes: readonly Volume[],
): Move<Volume>[] {
  const utilizationOf = (thread: number) => threads[thread]?.utilization ?? 0;
  const volume = volumes.find(
    ({ thread, load, mayMove, quietSamples }) =>
      thread !== 0 &&
      mayMove &&
      quietSamples >= quietSamplesMin &&
      utilizationOf(0) + (load < quietLoad ? 0 : utilizationOf(thread)) < returnUtilizationMax,
  );
  return volume === undefined ? [] : [{ volume, to: 0 }];
}
