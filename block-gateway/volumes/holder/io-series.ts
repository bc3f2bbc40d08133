/** Converts the samples of all gateways into rates and mean latencies. Pure. */
import {
  addCounts,
  type IoSample,
  ioOffsets,
  ioSpans,
  noCounts,
  stepStartOf,
} from '../../nbd/io-meter.ts';
import type { TrafficQuery } from './traffic.ts';

export interface IoRates {
  readonly perS: number;
  readonly bytesPerS: number;
  /** The mean time in the gateway. Absent without requests. */
  readonly latencyMs: number | undefined;
}

export interface IoPoint extends Readonly<Record<keyof typeof ioOffsets, IoRates>> {
  /** The end of the interval, in seconds since 1970. */
  readonly endS: number;
}

/**
 * Oldest first. An interval without a sample counts as idle if it ends after `observedS`, and is
 * otherwise left out, since a gateway that has restarted or is down may have served it.
 */
export function ioSeriesOf(
  samples: readonly IoSample[],
  { span, untilS }: TrafficQuery,
  observedS: number,
): IoPoint[] {
  const { lengthS, stepS } = ioSpans[span];
  const byStart = Map.groupBy(samples, ({ startS }) => startS);
  const points: IoPoint[] = [];
  for (let startS = stepStartOf(untilS - lengthS, span); startS < untilS; startS += stepS) {
    const endS = Math.min(startS + stepS, untilS);
    const found = byStart.get(startS) ?? [];
    if (found.length === 0 && endS <= observedS) continue;
    const sums = noCounts();
    for (const { counts } of found) addCounts(sums, counts);
    const ratesAt = (at: number) => ratesOf(sums.slice(at, at + 3), endS - startS);
    const { read, write, flush } = ioOffsets;
    points.push({ endS, read: ratesAt(read), write: ratesAt(write), flush: ratesAt(flush) });
  }
  return points;
}

function ratesOf([requests = 0, bytes = 0, ms = 0]: readonly number[], seconds: number): IoRates {
  // A request that stalled may complete in an interval in which no other request began.
  const latencyMs = requests === 0 && ms === 0 ? undefined : ms / Math.max(requests, 1);
  return { perS: requests / seconds, bytesPerS: bytes / seconds, latencyMs };
}
