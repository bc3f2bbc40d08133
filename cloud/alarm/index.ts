/** The alarm service: threshold and event alarms with the Aodh v2 API. */

export { alarmMigrations } from '#core/schemas/alarm/migrations/index';
export { alarmSettings } from '#core/schemas/alarm/settings';
export { type Alarms, createAlarms } from './alarms.ts';
export type { AlarmCaller } from './caller.ts';
export type { AlarmMeasures, CallAction, Delegations } from './core.ts';
export { alarmApiRoutes } from './service.ts';
