/** S3's background work: lifecycle rules, inventories, replication, restores and tasks. */
import type { JobOptions, RunningJob } from '#common';
import type { ObjectRef } from '#objects';
import { inventoryWork } from './inventory/inventory-job.ts';
import type { ReportContext } from './inventory/report.ts';
import type { LifecycleParts } from './lifecycle/context.ts';
import { lifecycleWork } from './lifecycle/lifecycle-job.ts';
import { replicationConsumer } from './replication/consumer.ts';
import type { ReplicationParts } from './replication/replica-source.ts';
import { taskWork } from './tasks/run-page.ts';
import type { TaskParts } from './tasks/task-requests.ts';

// Background work runs at most a quarter of the time, so that requests come first.
const restRatio = 3;

/** Returns a function that stops the work. */
export function startS3Work(
  context: LifecycleParts &
    ReportContext &
    ReplicationParts &
    TaskParts &
    Pick<JobOptions, 'isPaused'>,
): () => Promise<void> {
  const pace = { restRatio, isPaused: context.isPaused };
  const inventoryMs = context.settings.lifecycleDayS < 3_600 ? 1_000 : undefined;
  const jobs: readonly RunningJob[] = [
    { stop: context.objects.replication.register(replicationConsumer(context)) },
    startRestores(context),
    // The requests of tasks are queued like clients' requests, so tasks need no rest.
    taskWork(context).start({ isPaused: context.isPaused, restRatio: 0, isPoll: true }),
    lifecycleWork(context).start(pace),
    inventoryWork(context, inventoryMs).start(pace),
  ];
  return async () => {
    await Promise.all(jobs.map((job) => job.stop()));
    await context.objects.tasks.settled();
  };
}

/** An operator waits for a restore, so it runs without rest, as a client would. */
function startRestores(
  context: LifecycleParts & ReplicationParts & Pick<JobOptions, 'isPaused'>,
): RunningJob {
  const { objects, notifier, isPaused } = context;
  const subjectOf = ({ container, name: key }: ObjectRef) => {
    context.stored?.(container.account);
    return { by: 'restore', container, key } as const;
  };
  const work = objects.restores.work({
    objects,
    creating: (ref, write) => notifier.creating(subjectOf(ref), 'ObjectCreated:Copy', write),
    deleting: (ref, remove) => notifier.deleting(subjectOf(ref), 'ObjectRemoved', remove),
  });
  return work.start({ isPaused, restRatio: 0, isPoll: true });
}
