/** A week of cluster counters at four resolutions (docs/formats/metrics-history.md). */
import { type Static, Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure } from '#common';

export const spans = {
  minutes: { lengthS: 300, stepS: 5 },
  hour: { lengthS: 3_600, stepS: 60 },
  day: { lengthS: 86_400, stepS: 300 },
  week: { lengthS: 604_800, stepS: 3_600 },
} as const;

export type Span = keyof typeof spans;

const Sample = Type.Object({
  /** The end of the interval, in seconds since 1970. */
  endS: Type.Number(),
  /** How much of the interval was observed. */
  seconds: Type.Number({ exclusiveMinimum: 0 }),
  usedBytes: Type.Number(),
  /** The increase of each counter. */
  counts: Type.Array(Type.Number()),
});
export type Sample = Static<typeof Sample>;

const Samples = Type.Array(Sample);
const History = Type.Object({ minutes: Samples, hour: Samples, day: Samples, week: Samples });
export type History = Static<typeof History>;

const header = { format: 'pileus-metrics-history', version: 1 } as const;
const HistoryFile = Type.Object({
  format: Type.Literal(header.format),
  version: Type.Literal(header.version),
  history: History,
});

const bySpan = (samples: (span: Span) => Sample[]): History => ({
  minutes: samples('minutes'),
  hour: samples('hour'),
  day: samples('day'),
  week: samples('week'),
});

export const emptyHistory: History = bySpan(() => []);
const slotOf = ({ endS }: Sample, span: Span): number => Math.floor(endS / spans[span].stepS);

export const addCounts = (one: readonly number[], other: readonly number[]): number[] =>
  one.map((count, at) => count + (other[at] ?? 0));

/**
 * Drops expired samples, and those from the future after the clock was set back. The span before
 * `passedS` stays too, since the sample's date may be wrong.
 */
export function withSample(history: History, sample: Sample, passedS = sample.endS): History {
  return bySpan((span) => {
    const retained = history[span].filter(({ endS }) =>
      [sample.endS, passedS].some((toS) => endS <= toS && endS > toS - spans[span].lengthS),
    );
    const last = retained.at(-1);
    if (last === undefined || slotOf(last, span) !== slotOf(sample, span))
      return [...retained, sample];
    const seconds = last.seconds + sample.seconds;
    return retained.with(-1, { ...sample, seconds, counts: addCounts(sample.counts, last.counts) });
  });
}

/** Fills intervals of which `own` observed less than half, except those after `untilS`. */
export function mergeHistories(own: History, other: History, untilS: number): History {
  return bySpan((span) => {
    const slots = new Map(own[span].map((sample) => [slotOf(sample, span), sample]));
    for (const sample of other[span]) {
      const slot = slotOf(sample, span);
      if (sample.endS <= untilS && sample.seconds > 2 * (slots.get(slot)?.seconds ?? 0))
        slots.set(slot, sample);
    }
    return [...slots.values()].sort((one, next) => one.endS - next.endS);
  });
}

export const encodeHistory = (history: History): Buffer =>
  Buffer.from(JSON.stringify({ ...header, history }));

export function decodeHistory(bytes: Buffer): History {
  const file: unknown = JSON.parse(bytes.toString());
  if (Value.Check(HistoryFile, file)) return file.history;
  throw new Failure(
    'corrupt',
    'history-format',
    'The metrics history is damaged or of a newer version. A new one replaces it',
  );
}
