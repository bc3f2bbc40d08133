/** The metering service: time series behind the Gnocchi and Prometheus APIs. */

export { tokensByCredential } from './basic-auth.ts';
export { createMetering, type Metering } from './metering.ts';
export { meteringMigrations } from './migrations/index.ts';
export type { Meter, Monitor, Sample } from './monitors/monitor.ts';
export { plugInMonitors } from './monitors/plug-ins.ts';
export type { Reading, Readings } from './readings.ts';
export { meteringSettings } from './settings.ts';
