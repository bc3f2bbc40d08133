/** Counts the waiting and the refusals of admission. */
import { type CounterSeries, Counts, type Metrics } from '#common';

export type RefusalReason = 'concurrency' | 'rate-limit';
export type WaitReason = 'fair-queuing' | 'rate-limit';

export interface AdmissionMeters {
  readonly waitedSeconds: Readonly<Record<WaitReason, CounterSeries>>;
  readonly refused: Readonly<Record<RefusalReason, CounterSeries>>;
}

// Both dialects may share one registry, which takes each name once.
const declared = new WeakMap<Metrics, AdmissionMeters>();

export const admissionMetersOn = (registry: Metrics): AdmissionMeters =>
  declared.getOrInsertComputed(registry, declare);

function declare(registry: Metrics): AdmissionMeters {
  const counter = (name: string, help: string) => {
    const counts = new Counts({ name, help, type: 'counter', registry });
    return (reason: RefusalReason | WaitReason) => counts.line({ reason });
  };
  const waited = counter(
    'pileus_proxy_queued_seconds_total',
    "Time that S3 and Swift requests have waited in their project's queue or for a rate limit",
  );
  const refused = counter(
    'pileus_proxy_refused_total',
    'S3 and Swift requests that got 503 because too many were in progress, or for a rate limit',
  );
  return {
    waitedSeconds: { 'fair-queuing': waited('fair-queuing'), 'rate-limit': waited('rate-limit') },
    refused: { concurrency: refused('concurrency'), 'rate-limit': refused('rate-limit') },
  };
}
