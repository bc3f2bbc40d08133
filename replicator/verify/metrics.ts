/** The metrics of verification. Only the coordinator knows them; -1 stands for unknown. */
import { type Clock, Gauge, type Metrics } from '#common';
import type { VerificationStatus } from './findings.ts';

export interface VerificationMetricsParts {
  readonly metrics: Metrics;
  readonly clock: Clock;
  status(): VerificationStatus;
  /** The number of the cloud's own rows without an intact replica. */
  corruptRecords(): number;
}

export function declareVerificationMetrics(parts: VerificationMetricsParts): void {
  const gauge = (name: string, help: string, of: (now: VerificationStatus) => number) =>
    new Gauge({
      name,
      help,
      registers: [parts.metrics],
      collect() {
        this.set(of(parts.status()));
      },
    });
  gauge(
    'pileus_verify_lost',
    'Objects, versions, volumes and snapshots with lost data; -1 if unknown',
    ({ lost }) => lost ?? -1,
  );
  gauge(
    'pileus_verify_unavailable',
    'Objects and volumes that the last check could not judge; -1 before the first',
    ({ unavailable }) => unavailable ?? -1,
  );
  gauge(
    'pileus_verify_age_seconds',
    'Time since the last complete check ended; -1 before the first',
    ({ completedAt }) =>
      completedAt === null
        ? -1
        : Math.max(0, parts.clock.nowUs() / 1e6 - Date.parse(completedAt) / 1000),
  );
  gauge(
    'pileus_replicator_irreparable',
    'Objects, volumes and internal records that are known to have lost data',
    ({ lost }) => (lost ?? 0) + parts.corruptRecords(),
  );
}
