/** What every role is handed. */
import type { Logger, Metrics, Random, WorkHealth } from '#common';
import type { Settings } from '../settings.ts';
import type { WorkerThreads } from '../workers/worker-threads.ts';

/** Of a cloud's first machine, and of every control plane under `pileus up`. */
export const firstProcessName = 'pileus';

export interface RoleContext {
  readonly clusterId: string;
  /** This process's name, the same at every start. */
  readonly name: string;
  readonly settings: Settings;
  readonly random: Random;
  readonly log: Logger;
  readonly metrics: Metrics;
  /** Background work of this process that keeps failing. */
  readonly work: WorkHealth;
  /** In the main thread of a process that has several workers. */
  readonly workers?: WorkerThreads | undefined;
}
