/** The alarm service: threshold and event alarms with the Aodh v2 API. */
export { type Alarms, type AlarmsOptions, createAlarms } from './alarms.ts';
export type { AlarmCaller } from './caller.ts';
export type { ActionCall, AlarmMeasures, CallAction, Delegations } from './core.ts';
export { alarmMigrations } from './migrations/index.ts';
export { evaluationWindow, type MeasureQuery, type PeriodValue } from './rules/measure-query.ts';
export { alarmApiRoutes } from './service.ts';
export { type AlarmSettings, alarmSettings } from './settings.ts';
