/** What the S3 and Swift listeners of one worker share to admit requests (DESIGN.md). */

import { type Clock, FairGate, type Metrics } from '#common';
import type { ObjectService, QuotaService } from '#objects';
import { type AdmissionMeters, admissionMetersOn } from './admission-meters.ts';
import { Contention, type ContentionParts } from './contention.ts';
import { Payers } from './find-payer.ts';
import { TenantQueues } from './tenant-queues.ts';

export interface Admission {
  readonly clock: Clock;
  readonly payers: Pick<Payers, 'find'>;
  readonly contention: Contention;
  readonly queues: TenantQueues;
  /** Bounds the running parts of all requests that fan out, also of a tenant that is alone. */
  readonly parts: FairGate;
  readonly quotas: Pick<QuotaService, 'spend'>;
  readonly meters: AdmissionMeters;
}

interface AdmissionParts extends ContentionParts {
  readonly metrics: Metrics;
  readonly busyMs?: (() => number) | undefined;
}

/** Well below the calls that a device accepts from one worker. */
const partsInFlightMax = 384;

export function createAdmission(
  objects: Pick<ObjectService, 'accounts' | 'containers' | 'quotas'>,
  parts: AdmissionParts,
): Admission {
  const { clock, log, busyMs = () => clock.monotonicMs() } = parts;
  return {
    clock,
    payers: new Payers(objects, log),
    contention: new Contention(parts),
    queues: new TenantQueues(clock, busyMs),
    // The requests in flight bound the waiting parts.
    parts: new FairGate({
      name: 'parts of requests',
      inFlightMax: partsInFlightMax,
      waitingMax: Number.POSITIVE_INFINITY,
    }),
    quotas: objects.quotas,
    meters: admissionMetersOn(parts.metrics),
  };
}
