/** The components and settings that every part of a process receives. */

import type { Address, MemoryBudget, ProcessContext, ThreadCalls } from '#common';
import type { ConnectionBalance } from '#common/threads/connection-balance';
import type { ProcessClock } from '#membership/clock/process-clock';
import type { WorkerStores } from '#storage-node';
import type { DeviceService } from '#wire';
import type { Settings } from '../settings.ts';
import type { ConnectionKind, Machine, SharedCounters } from './machine.ts';

/** The process name of a cloud's first machine, and of every control plane under `pileus up`. */
export const firstProcessName = 'pileus';

export interface ServerContext extends ProcessContext<Settings> {
  readonly machine: Machine;
  /** The budget of this thread. */
  readonly memoryBudget: MemoryBudget;
  /** Set only in the main thread of a data plane or a node. */
  readonly time?: ProcessClock | undefined;
  /** Set only in the main thread of a process with several workers. */
  readonly workers?: WorkerThreads | undefined;
}

/** What each of several workers has. */
export interface WorkerShare {
  readonly threads: ThreadCalls;
  readonly counters: SharedCounters;
  readonly balances: Readonly<Record<ConnectionKind, ConnectionBalance>>;
}

/** Something that every running worker does. Roles are taken in order, and left in reverse. */
export interface WorkerRole<Calls> {
  /** Loads the role's code. */
  load?(worker: Calls): Promise<void>;
  /** Must pass the main thread's current state, whose later changes go through `each`. */
  join(worker: Calls, number: number): Promise<void>;
  /** False keeps an inactive worker running. */
  mayLeave?(worker: Calls, number: number): Promise<boolean>;
  leave(worker: Calls, number: number): Promise<void>;
}

export interface WorkerThreads extends WorkerShare {
  readonly stores: WorkerStores;
  /**
   * Calls every running worker but the main thread. A role's own steps must not use this method.
   */
  each<Calls extends object, Result>(call: (worker: Calls) => Promise<Result>): Promise<Result[]>;
  /** The result takes the role from the workers again. */
  addRole<Calls extends object>(role: WorkerRole<Calls>): Promise<() => Promise<void>>;
  /** The devices, of any machine, to which the workers will write. */
  writeTo(devices: ReadonlyMap<number, DeviceService>): void;
  /** Keeps a worker running and active, with its slice ready, until the result is called. */
  hold(worker: number): Promise<() => void>;
  /** Divides a listener's new connections among the serving workers, until the result is called. */
  spread(address: Address, kind: ConnectionKind): Promise<() => Promise<void>>;
  /** As JSON, of all workers but the main thread. */
  metrics(): Promise<string[]>;
}
