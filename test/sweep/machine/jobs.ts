/** The storage jobs that a machine in memory can run. Each returns when it has no work left. */
import type { BackgroundWork } from '#common';
import { importWorkKind, indexedContainers, staleUploadsWork, withQuotas } from '#objects';
import { inventoryWork } from '../../../proxy/s3/inventory/inventory-job.ts';
import { lifecycleWork } from '../../../proxy/s3/lifecycle/lifecycle-job.ts';
import { silentNotifier } from '../../../proxy/s3/notify/notifier.ts';
import { replicationConsumer } from '../../../proxy/s3/replication/consumer.ts';
import { taskWork } from '../../../proxy/s3/tasks/run-page.ts';
import { reaperWork } from '../../../proxy/swift/accounts/account-reaper.ts';
import { Expirer } from '../../../proxy/swift/objects/expirer.ts';
import { Violation } from '../fixture/fixture.ts';
import { runBackups } from './cloud-backups.ts';
import { settings } from './machine.ts';
import { authenticator, type MemoryCloud } from './memory-cloud.ts';
import { deleteFailed } from './recorded-volumes.ts';

const stepsMax = 1_000;

const partsOf = ({ machine: { parts, objects } }: MemoryCloud) => ({
  ...parts,
  objects,
  authenticator,
  notifier: silentNotifier,
  settings: settings.s3,
});

/** The work is made once for each machine, so that it meets what a failure left in its memory. */
function stepping(workOf: (cloud: MemoryCloud) => BackgroundWork) {
  const works = new WeakMap<MemoryCloud, BackgroundWork>();
  return async (cloud: MemoryCloud): Promise<void> => {
    const work = works.get(cloud) ?? workOf(cloud);
    works.set(cloud, work);
    const { signal } = new AbortController();
    for (let steps = 0; (await work.step(signal)) !== 'idle'; steps++)
      if (steps === stepsMax) throw new Violation(`the job "${work.name}" never ends`);
  };
}

async function volumeOperations(cloud: MemoryCloud): Promise<void> {
  const api = await cloud.volumeApi('');
  await api.settled();
  await api.records.adoptAll(new AbortController().signal);
  await deleteFailed(api);
}

export const jobs = {
  lifecycle: stepping((cloud) => lifecycleWork(partsOf(cloud))),
  inventory: stepping((cloud) => inventoryWork(partsOf(cloud))),
  conversion: stepping(({ machine }) => machine.objects.conversions.work),
  resharding: stepping(({ machine }) => machine.objects.shards.work),
  expiry: stepping((cloud) => new Expirer(partsOf(cloud))),
  reaper: stepping((cloud) => reaperWork(partsOf(cloud))),
  restore: stepping(({ machine: { objects } }) =>
    objects.restores.work({
      objects,
      creating: (_, write) => write(),
      deleting: (_, remove) => remove(),
    }),
  ),
  task: stepping((cloud) =>
    taskWork({
      ...partsOf(cloud),
      objects: withQuotas(cloud.machine.objects),
      handler: cloud.s3Handler,
    }),
  ),
  // The account has only the uploads of the operation.
  staleUploads: stepping(({ machine }) =>
    staleUploadsWork({
      ...machine.parts,
      objects: machine.objects,
      everyMs: 60_000,
      accountNames: async () => ['AUTH_red'],
      ageMs: 1,
    }),
  ),
  import: async (cloud: MemoryCloud) => {
    for await (const container of indexedContainers(
      cloud.machine.objects.workIndex,
      importWorkKind,
    ))
      if (container.name.endsWith('-new')) (await cloud.imports()).resume(container);
    await cloud.machine.drain();
  },
  backup: runBackups,
  volumeOperations,
  keptData: async (cloud: MemoryCloud) => {
    await volumeOperations(cloud);
    const { keptData } = await cloud.volumeApi('');
    while ((await keptData.step()) === 'busy');
  },
  // Every schedule of the sweep keeps one snapshot.
  snapshotSchedules: async (cloud: MemoryCloud) => {
    const api = await cloud.volumeApi('');
    const { clock } = cloud.machine.parts;
    const count = (rows: string) => cloud.machine.stores.sql?.count(rows) ?? 0;
    for (let steps = 0; steps < stepsMax; steps++) {
      await api.scheduler.step(new AbortController().signal);
      await api.settled();
      const isDue = count(`volume_schedule where due_at_us <= ${clock.nowUs()}`) > 0;
      if (!isDue && count('volume_snapshot where scheduled = 1') <= 1) return;
      await clock.sleep(10_000);
    }
    throw new Violation('the schedule never catches up');
  },
  replication: async (cloud: MemoryCloud) => {
    const stop = cloud.machine.objects.replication.register(replicationConsumer(partsOf(cloud)));
    await cloud.machine.parts.clock.sleep(45_000);
    await stop();
  },
} satisfies Record<string, (cloud: MemoryCloud) => Promise<void>>;

export type JobName = keyof typeof jobs;
