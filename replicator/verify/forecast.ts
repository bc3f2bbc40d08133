/** Says which buckets and volumes would be lost with some devices, before they are given up. */

import { type Clock, printable } from '#common';
import { renderBytes } from '#common/amounts';
import type { StoredBucket } from '#objects';
import { atStart, type Batch, type Checker } from './checker.ts';
import { describe, type Names } from './describe.ts';
import type { Damage } from './findings.ts';
import type { Step } from './walk.ts';

export interface ForecastParts {
  readonly checker: Checker;
  readonly names: Names;
  readonly clock: Clock;
}

interface BucketTally {
  readonly bucket: StoredBucket;
  checked: number;
  damaged: number;
  isPartial: boolean;
}

/** An operator is waiting, so large buckets are sampled, and the rest is left to `verify`. */
const forecastMsMax = 20_000;
const sampleObjects = 10_000;
const linesMax = 50;

/** Returns one line for each bucket or volume. Control characters in users' names are escaped. */
export async function forecastLoss(
  { checker, names, clock }: ForecastParts,
  assumedLost: ReadonlySet<number>,
): Promise<string[]> {
  const endMs = clock.monotonicMs() + forecastMsMax;
  const lines = new Map<string, { readonly damage: Damage; readonly tally?: BucketTally }>();
  let tally: BucketTally | undefined;
  let isSampled = false;
  const onStep = ({ bucket, counts, damage }: Step) => {
    if (bucket !== undefined && bucket.id !== tally?.bucket.id)
      tally = { bucket, checked: 0, damaged: 0, isPartial: false };
    if (bucket !== undefined && tally !== undefined) tally.checked += counts.objects ?? 0;
    for (const one of damage)
      if (one.subject.of === 'item' && tally !== undefined) {
        tally.damaged += 1;
        const subject = { of: 'bucket', bucket: tally.bucket } as const;
        lines.set(tally.bucket.id, { damage: { subject, state: 'lost' }, tally });
      } else lines.set(JSON.stringify(one.subject), { damage: one });
  };
  const skipsRest = () => {
    if (tally === undefined || tally.checked < sampleObjects) return false;
    tally.isPartial = isSampled = true;
    return true;
  };
  const options = { scope: {}, depth: 'index', namesDegraded: false, assumedLost } as const;
  let batch: Batch = { ...atStart(), damage: [], isDone: false };
  while (!batch.isDone && clock.monotonicMs() < endMs && lines.size <= linesMax)
    batch = await checker.batch(batch, { ...options, onStep, skipsRest });
  const shown = [...lines.values()].slice(0, linesMax);
  const findings = await describe(
    shown.map(({ damage }) => damage),
    names,
  );
  const named = findings.map(({ kind, state, bytes, ...finding }, at) => {
    const what = printable(finding.what);
    const counted = shown[at]?.tally;
    if (counted !== undefined)
      return `${what}: ${counted.damaged} of ${counted.isPartial ? 'the first ' : ''}${counted.checked} objects`;
    if (kind === 'cluster') return what;
    if (state !== 'lost')
      return `${what}: any part, since too few replicas of the metadata are left`;
    return `${what}: ${bytes === undefined ? 'all of it' : renderBytes(bytes)}`;
  });
  const { objects, buckets, volumes } = batch.counts;
  const checked = `${objects} objects in ${buckets} buckets and ${volumes} volumes`;
  if (!batch.isDone || isSampled || lines.size > linesMax)
    return [
      ...named,
      `possibly more: only ${checked} were checked. \`pileus verify --assume-lost\` checks all`,
    ];
  return named.length > 0
    ? [...named, 'For each object and range, run `pileus verify --assume-lost`']
    : [`none of the ${checked} that the remaining devices list`];
}
