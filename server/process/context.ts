/** The components and settings that every part of a process receives. */
import type { ProcessContext, ThreadCalls } from '#common';
import type { ProcessClock } from '#membership/clock/process-clock';
import type { WorkerStores } from '#storage-node';
import type { Settings } from '../settings.ts';

/** The process name of a cloud's first machine, and of every control plane under `pileus up`. */
export const firstProcessName = 'pileus';

export interface ServerContext extends ProcessContext<Settings> {
  /** Set only in the main thread of a data plane or a node. */
  readonly time?: ProcessClock | undefined;
  /** Set only in the main thread of a process with several workers. */
  readonly workers?: WorkerThreads | undefined;
}

export interface WorkerThreads {
  readonly threads: ThreadCalls;
  readonly counters: SharedCounters;
  readonly stores: WorkerStores;
  /** Calls every worker but the main thread. */
  each<Calls extends object, Result>(call: (worker: Calls) => Promise<Result>): Promise<Result[]>;
}

/** Counters that all workers see. */
export interface SharedCounters {
  readonly blobHolds: Int32Array;
  readonly iamChanges: Int32Array;
  readonly s3Connections: Int32Array;
  readonly swiftConnections: Int32Array;
}
