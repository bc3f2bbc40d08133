/** The alarm service: threshold and event alarms with the Aodh v2 API. */
export { type Alarms, createAlarms } from './alarms.ts';
export type { AlarmCaller } from './caller.ts';
export type { AlarmMeasures, CallAction, Delegations } from './core.ts';
export { alarmMigrations } from './migrations/index.ts';
export { alarmApiRoutes } from './service.ts';
export { alarmSettings } from './settings.ts';
