/** Purges measures of deleted metrics, which the deleting transaction queues for crash safety. */

import { type RunningJob, startJob } from '#common';
import { deleteRows } from '#core/state';
import type { MeteringCore } from './core.ts';
import { hasMetric } from './resources/metric-rows.ts';

const pollMs = 30_000;

export function startPurging(core: MeteringCore): RunningJob {
  return startJob(
    {
      name: 'forget-measures',
      step: async () => ((await purgeNextGroup(core)) ? 'busy' : 'idle'),
    },
    { clock: core.clock, log: core.log, observers: core.observers, restRatio: 1, idleMs: pollMs },
  );
}

export async function purgeNextGroup(core: MeteringCore): Promise<boolean> {
  if (await core.holdsDeletions()) return false;
  const next = await core.db
    .selectFrom('metering_forgotten')
    .select('series_group')
    .limit(1)
    .executeTakeFirst();
  if (next === undefined) return false;
  // Earlier versions reused the series group of a recreated resource.
  if (!(await hasMetric(core.db, 'series_group', next.series_group)))
    await core.measures.purge(next.series_group);
  await deleteRows(core.db, 'metering_forgotten', { series_group: next.series_group });
  return true;
}
