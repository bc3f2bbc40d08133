/** Settings of the alarm service. */

import { declareSettings, type SettingsOf } from '#common';
import { hosts } from '#common/setting-parsers';

export const alarmSettings = declareSettings({
  alarmsPerProject: {
    type: 'integer',
    default: 1_000,
    min: -1,
    max: 1_000_000,
    about: 'Default quota of alarms per project; -1 is unlimited.',
  },
  limitMax: {
    type: 'integer',
    default: 1_000,
    min: 1,
    max: 10_000,
    about: 'Maximum page size for alarms and alarm history.',
  },
  delayMs: {
    type: 'integer',
    default: 2_000,
    min: 0,
    max: 3_600_000,
    about: 'Delay between the end of a period and its evaluation, so that late measures count.',
  },
  actionHosts: {
    type: 'text',
    default: '',
    parse: hosts,
    about:
      'Comma-separated hosts with private addresses that alarm webhooks may call. Public hosts need no entry.',
  },
  historyDays: {
    type: 'integer',
    default: 365,
    min: 1,
    max: 36_500,
    about: 'Retention of alarm history, in days.',
  },
});

export type AlarmSettings = SettingsOf<typeof alarmSettings>;
