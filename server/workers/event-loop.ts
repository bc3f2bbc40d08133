/** Measures how busy this thread is, and asks the others. */

import type { ThreadCalls } from '#common';
import type { Machine } from '../process/machine.ts';

export type ThreadLoad = Pick<Machine, 'clock' | 'busyMs'>;

const saturatedShare = 0.75;
const sampleMsMin = 1000;

/** The result returns the share of time since its last call in which the event loop was busy. */
export function watchUtilization({ clock, busyMs }: ThreadLoad): () => number {
  const read = () => ({ atMs: clock.monotonicMs(), busyMs: busyMs() });
  let before = read();
  return () => {
    const now = read();
    const share = (now.busyMs - before.busyMs) / (now.atMs - before.atMs);
    before = now;
    return Math.min(1, Math.max(0, share || 0));
  };
}

/**
 * The result gives the cores that further workers could use, which other programs and a quota both
 * limit. It is 0 for the first second of a load.
 */
export function watchIdleCores(
  machine: Pick<Machine, 'clock' | 'cores' | 'readLoad'>,
): (serving: number) => number {
  let last = { atMs: Number.NEGATIVE_INFINITY, idleMs: 0, cores: 0 };
  return (serving) => {
    const atMs = machine.clock.monotonicMs();
    const elapsedMs = atMs - last.atMs;
    if (elapsedMs >= sampleMsMin) {
      const { totalMs, busyMs } = machine.readLoad();
      const idleMs = totalMs - busyMs;
      // Some systems report no times.
      const cores = totalMs === 0 ? machine.cores : (idleMs - last.idleMs) / elapsedMs;
      last = { atMs, idleMs, cores: elapsedMs > 2 * sampleMsMin ? 0 : cores };
    }
    return Math.min(last.cores, machine.cores - serving);
  };
}

/**
 * Called once in each thread. The result resolves when every thread has had a turn, with whether
 * one of them is saturated. Concurrent callers share a round.
 */
export function offerPings(threads: ThreadCalls, load: ThreadLoad): () => Promise<boolean> {
  const { clock } = load;
  const utilization = watchUtilization(load);
  let sample = { atMs: clock.monotonicMs(), isSaturated: false };
  threads.offer('ping', () => {
    const atMs = clock.monotonicMs();
    if (atMs - sample.atMs >= sampleMsMin)
      sample = { atMs, isSaturated: utilization() > saturatedShare };
    return sample.isSaturated;
  });
  let round: Promise<boolean> | undefined;
  return () => {
    round ??= threads
      .callAll<boolean>('ping', [])
      .then((answers) => answers.includes(true))
      .finally(() => {
        round = undefined;
      });
    return round;
  };
}
