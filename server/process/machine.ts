/**
 * Everything that a process takes from the machine that it runs on. `workers/system-machine.ts` is
 * the real machine, and the simulator passes its own machine (test/sim/product/DESIGN.md).
 */

import type {
  Address,
  Idleness,
  KeptMemory,
  KeptMemoryOptions,
  Logger,
  LogOptions,
  Metrics,
  Net,
  ProcessContext,
  Random,
} from '#common';
import type { RunningMd5 } from '#common/crypto/md5';
import type { Mapping } from '#common/memory/aligned-region';
import type { MachineTime } from '#common/system/machine-time';
import type { ConnectionCounts } from '#common/threads/connection-balance';
import type { DivertedListener, TakeConnection } from '#common/threads/socket-handover';
import type { ThreadTransport } from '#common/threads/thread-calls';
import type { CheckedTime } from '#common/time/timeline';
import type { MachineLoad } from '#core/dashboard/history/machine-load';
import type { SqliteAccess } from '#failover/ring-log/sqlite-log';
import type { InventoryParts } from '#membership/disks/disk-inventory';
import type { FolderAccess } from '#membership/folder/data-folder';
import type { SharedByWorkers } from '#objects/containers/shared-by-workers';
import type { IndexStorage } from '#storage-node';
import type { Settings } from '../settings.ts';

export type ConnectionKind = 'http' | 'devices';

/** Counters that all workers see. */
export interface SharedCounters extends Readonly<Record<ConnectionKind, ConnectionCounts>> {
  readonly objects: SharedByWorkers;
  readonly iamChanges: Int32Array;
  /** Each worker's share of the connections; 0 unless it is serving. */
  readonly weights: Float32Array;
  /** The state and the account of space of each file system. */
  readonly disks: SharedArrayBuffer;
  readonly slowCalls: SharedArrayBuffer;
}

export interface Machine
  extends FolderAccess,
    SqliteAccess,
    Pick<InventoryParts, 'findBlockDevices'> {
  readonly random: Random;
  readonly net: Net;
  readonly hostname: string;
  readonly cores: number;
  readonly memoryBytes: number;
  /** Collects this thread's garbage if its buffers have grown by more than this. */
  readonly limitGarbage?: (bytesMax: number) => void;
  readonly time: MachineTime;
  /** The time of `clock`, whose timeline the process sets. */
  readonly processTime: CheckedTime;
  /** Replaces LevelDB for the store in this folder. */
  indexOf?(folder: string): IndexStorage;
  /** How long this thread's event loop has been busy since it started. */
  busyMs(): number;
  readLoad(): MachineLoad;
  readonly startMd5: () => RunningMd5;
  createLogger(options: LogOptions): Logger;
  createMetrics(idleness?: Idleness): Metrics;
  /** Starts what only a real process needs, such as the watch on its descriptors. */
  prepare(
    settings: Settings,
    parts: Pick<ProcessContext, 'log' | 'observers'>,
    opened: AsyncDisposableStack,
  ): void;
  /** Undefined if there is no memory that outlives a process. */
  openMemory(options: KeptMemoryOptions): Promise<KeptMemory | undefined>;
  /** The same memory in another thread. Without this memory, volumes stay in the main thread. */
  readonly joinMemory: ((path: string) => KeptMemory) | undefined;
  /** Undefined if this machine cannot run workers. */
  openThreads(count: number): Threads | undefined;
  /** Closes this process in order, or ends it at once. Its supervisor starts a new process. */
  restart(how: 'orderly' | 'at once'): void;
}

export interface WorkerStart {
  readonly self: number;
  readonly counters: SharedCounters;
  readonly folder: string;
  readonly clusterId: string;
  readonly name: string;
  readonly settings: Settings;
}

/** The other threads of a process, as its main thread sees them. */
export interface Threads {
  readonly transport: ThreadTransport;
  /** Resolves when the thread takes calls. `failed` is called if it throws afterwards. */
  spawn(start: WorkerStart, failed: (error: unknown) => void): Promise<Thread>;
  /** Prepares the call `connect` in both workers. */
  link(one: number, other: number): void;
  /** Called after that thread has ended. */
  disconnect(worker: number): void;
  /** Offers the new connections of a listener to `take`. */
  divert(address: Address, take: TakeConnection): DivertedListener;
  close(): void;
}

export interface Thread {
  busyMs(): number;
  /** Then frees the memory that the thread has disowned. */
  terminate(disowned?: readonly Mapping[]): Promise<void>;
}
