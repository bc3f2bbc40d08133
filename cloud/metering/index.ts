/** The metering service: time series behind the Gnocchi and Prometheus APIs. */

export { meteringMigrations } from '#core/schemas/metering/migrations/index';
export { meteringSettings } from '#core/schemas/metering/settings';
export { tokensByCredential } from './basic-auth.ts';
export { createMetering, type Metering } from './metering.ts';
export type { Meter, Monitor, Sample } from './monitors/monitor.ts';
export { plugInMonitors } from './monitors/plug-ins.ts';
export type { Reading, Readings } from './readings.ts';
