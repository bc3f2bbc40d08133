/** The components that a process passes to everything that it opens. */
import type { Clock } from '../clock.ts';
import type { Logger } from '../log.ts';
import type { Metrics } from '../metrics.ts';
import type { Net } from '../net.ts';
import type { Random } from '../random.ts';
import type { WorkObservers } from './observers.ts';
import type { WorkHealth } from './work-health.ts';

/** A module names the sections of the settings that it reads. */
export interface ProcessContext<Settings = object> {
  readonly clusterId: string;
  /** The process's name, which is the same at every start. */
  readonly name: string;
  readonly settings: Settings;
  readonly clock: Clock;
  readonly random: Random;
  readonly net: Net;
  readonly log: Logger;
  readonly metrics: Metrics;
  readonly work: WorkHealth;
  readonly observers: WorkObservers;
}
