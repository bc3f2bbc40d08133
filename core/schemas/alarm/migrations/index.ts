import type { ModuleMigrations } from '#core/state';
import { createAlarmTables } from './0001-alarms.ts';

export const alarmMigrations: ModuleMigrations = {
  room: 'alarm',
  steps: [{ number: 1, name: 'alarms', apply: createAlarmTables }],
};
