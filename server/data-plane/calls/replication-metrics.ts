/** The lag metrics of the change feed's consumers. Only the follower's process reports them. */
import { type Clock, Gauge, type Metrics } from '#common';
import type { JobProgress, Replication } from '#objects';

export function meterReplication(
  replication: Replication,
  { clock, metrics }: { readonly clock: Clock; readonly metrics: Metrics },
): void {
  const gauge = (
    name: string,
    help: string,
    measure: (jobs: readonly JobProgress[], throughUs: number) => number,
  ) =>
    new Gauge({
      name,
      help,
      labelNames: ['kind'],
      registers: [metrics],
      async collect() {
        this.reset();
        const {
          consumers = [],
          behind = [],
          throughUs = 0,
        } = (await replication.localProgress()) ?? {};
        for (const kind of consumers)
          this.set(
            { kind },
            measure(
              behind.filter(({ id }) => id.includes(`/${kind}/`)),
              throughUs,
            ),
          );
      },
    });
  gauge(
    'pileus_replication_pending_objects',
    'Objects that wait to be sent to another bucket, cluster or region.',
    (jobs) => jobs.reduce((sum, job) => sum + job.pendingObjects, 0),
  );
  gauge(
    'pileus_replication_lag_seconds',
    'Every write older than this has been sent; infinite during a first scan.',
    (jobs, feedUs) => {
      const throughUs = jobs.reduce((least, job) => Math.min(least, job.throughUs), feedUs);
      return throughUs === 0 ? Number.POSITIVE_INFINITY : (clock.nowUs() - throughUs) / 1e6;
    },
  );
}
