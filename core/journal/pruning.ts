/** Deletes expired events and audit records, in bounded batches. */

import { type Clock, type Logger, type RunningJob, startJob, type WorkObservers } from '#common';
import type { State } from '#core/state';
import type { JournalTables } from './migrations.ts';
import type { JournalSettings } from './settings.ts';

const groupMax = 500;
const idleMs = 600_000;
const dayUs = 86_400_000_000;

export function startJournalPruning(options: {
  readonly state: State;
  readonly settings: JournalSettings;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly isHeld?: () => Promise<boolean>;
}): RunningJob {
  const { state, settings, clock, log, observers } = options;
  const db = state.db.$extendTables<JournalTables>();
  const work = {
    name: 'journal',
    step: async () => {
      if (await options.isHeld?.()) return 'idle';
      const before = (days: number) => clock.earliestUs() - days * dayUs;
      const events = db
        .selectFrom('event')
        .select('seq')
        .where('at_us', '<', before(settings.eventsKeepDays))
        .limit(groupMax);
      const audits = db
        .selectFrom('audit')
        .select('id')
        .where('at_us', '<', before(settings.auditKeepDays))
        .limit(groupMax);
      const deleted = await db.deleteFrom('event').where('seq', 'in', events).executeTakeFirst();
      const also = await db.deleteFrom('audit').where('id', 'in', audits).executeTakeFirst();
      return deleted.numDeletedRows + also.numDeletedRows > 0n ? 'busy' : 'idle';
    },
  } as const;
  return startJob(work, { clock, log, observers, restRatio: 4, idleMs });
}
