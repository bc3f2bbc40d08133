/** Settings of the journal. */
import { declareSettings, type SettingsOf } from '#common';

export const journalSettings = declareSettings({
  eventsKeepDays: {
    type: 'integer',
    default: 14,
    min: 1,
    max: 3_650,
    about: 'Retention of events, in days.',
  },
  auditKeepDays: {
    type: 'integer',
    default: 365,
    min: 1,
    max: 36_500,
    about: 'Retention of audit records, in days.',
  },
  auditFlushMs: {
    type: 'integer',
    default: 100,
    min: 1,
    max: 60_000,
    about:
      'Interval between writes of the audit records that no response waits for: logins, measures and refusals. A crash can lose them.',
  },
  auditWaitingMax: {
    type: 'integer',
    default: 10_000,
    min: 100,
    max: 1_000_000,
    about: 'Maximum number of queued audit records. Further records go only to the log.',
  },
});

export type JournalSettings = SettingsOf<typeof journalSettings>;
