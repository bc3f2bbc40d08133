/** The components and settings that every role of a process receives. */
import type { ProcessContext } from '#common';
import type { Settings } from '../settings.ts';
import type { WorkerThreads } from '../workers/worker-threads.ts';

/** Of a cloud's first machine, and of every control plane under `pileus up`. */
export const firstProcessName = 'pileus';

export interface RoleContext extends ProcessContext<Settings> {
  /** In the main thread of a process that has several workers. */
  readonly workers?: WorkerThreads | undefined;
}
