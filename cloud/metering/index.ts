/** Measures over Gnocchi's API. */
export { createMetering, type Metering, type MeteringOptions } from './metering.ts';
export { meteringMigrations } from './migrations/index.ts';
export type { Meter, Monitor, Sample } from './monitors/monitor.ts';
export type { Reading, Readings } from './readings.ts';
export { type MeteringSettings, meteringSettings } from './settings.ts';
