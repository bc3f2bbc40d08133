/** S3's background work: lifecycle rules, inventories, replication and restores. */
import { type JobOptions, type RunningJob, startJob } from '#common';
import { type ObjectRef, restoreWork } from '#objects';
import { inventoryWork } from './inventory/inventory-job.ts';
import type { ReportContext } from './inventory/report.ts';
import type { LifecycleParts } from './lifecycle/context.ts';
import { lifecycleWork } from './lifecycle/lifecycle-job.ts';
import { replicationConsumer } from './replication/consumer.ts';
import type { ReplicationParts } from './replication/replica-source.ts';

// Background work runs at most a quarter of the time, so that requests come first.
const restRatio = 3;
const inventoryIdleMs = 60_000;

/** Returns a function that stops the work. */
export function startS3Work(
  context: LifecycleParts & ReportContext & ReplicationParts & Pick<JobOptions, 'isPaused'>,
): () => Promise<void> {
  const { clock, log, settings } = context;
  // Shortened days are for testing rules, so the pause between rounds shrinks too.
  const restS = Math.min(settings.lifecycleRestS, Math.max(1, settings.lifecycleDayS / 2));
  const pace = { clock, log, restRatio, isPaused: context.isPaused };
  const jobs: readonly RunningJob[] = [
    { stop: context.objects.replication.register(replicationConsumer(context)) },
    startRestores(context),
    startJob(lifecycleWork(context), { ...pace, idleMs: restS * 1000 }),
    startJob(inventoryWork(context), {
      ...pace,
      idleMs: settings.lifecycleDayS < 3_600 ? 1_000 : inventoryIdleMs,
    }),
  ];
  return async () => {
    await Promise.all(jobs.map((job) => job.stop()));
  };
}

/** An operator waits for a restore, so it runs without rest, as a client would. */
function startRestores(
  context: LifecycleParts & ReplicationParts & Pick<JobOptions, 'isPaused'>,
): RunningJob {
  const { objects, notifier, clock, log, isPaused } = context;
  const subjectOf = ({ container, name: key }: ObjectRef) => {
    context.stored?.(container.account);
    return { by: 'restore', container, key } as const;
  };
  const work = restoreWork({
    objects,
    creating: (ref, write) => notifier.creating(subjectOf(ref), 'ObjectCreated:Copy', write),
    deleting: (ref, remove) => notifier.deleting(subjectOf(ref), 'ObjectRemoved', remove),
  });
  const job = startJob(work, { clock, log, isPaused, restRatio: 0, idleMs: 5_000, isPoll: true });
  objects.internals.context.restores.onStarted = job.wake;
  return job;
}
