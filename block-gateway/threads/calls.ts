/** The calls between the gateway in the main thread and the volumes in its workers. */
import type { FailureKind } from '#common';
import { callsThrough } from '#common/threads/calls-through';
import type { ThreadCalls } from '#common/threads/thread-calls';
import type { VolumeHead } from '../engine/head/head.ts';
import type { CacheFigures } from '../engine/reading/block-cache.ts';
import type { DetachedSocket, ExportRequest, NbdClient } from '../nbd/exports.ts';
import type { WriterRules } from '../volumes/holder/held-volume.ts';

export interface WorkerSetup {
  readonly gateway: string;
  /** The path of the gateway's shared memory. */
  readonly memory: string;
  readonly memoryBytes: number | undefined;
}

export interface OpenRequest {
  /**
   * Names this stay of the volume in the worker, so that a late call cannot reach the next stay.
   */
  readonly instance: number;
  readonly head: Pick<VolumeHead, 'id' | 'createdUs' | 'epoch'>;
  readonly slice: number;
  readonly keys: DataKeys;
}

/** A volume's data keys, by their wrapped form. */
export type DataKeys = readonly (readonly [wrapped: string, key: Buffer])[];

export interface ServeRequest extends Pick<ExportRequest, 'structured' | 'contexts'> {
  readonly client: NbdClient;
  readonly socket: DetachedSocket;
}

/** Calls and replies may overtake each other, so each state has a serial number. */
export interface RulesUpdate {
  readonly serial: number;
  readonly rules: readonly (readonly [connection: number, rules: WriterRules])[];
}

export interface VolumeReport {
  readonly serial: number;
  readonly head: VolumeHead;
  readonly epoch: number;
  readonly failure:
    | { readonly kind: FailureKind; readonly code: string; readonly sentence: string }
    | undefined;
  readonly connections: readonly ConnectionReport[];
}

export interface ConnectionReport {
  readonly id: number;
  readonly hasEnded: boolean;
  /** The connection's client has sent DISC. */
  readonly isClosed: boolean;
  /** The totals of the volume's `IoMeter`. */
  readonly counts: readonly number[];
}

export interface VolumeCall {
  readonly instance: number;
  readonly update: RulesUpdate;
  readonly name: string;
  readonly values: readonly unknown[];
}

export interface VolumeReply {
  readonly result: unknown;
  readonly report: VolumeReport;
}

export interface WorkerLoad {
  readonly utilization: number;
  readonly cache: CacheFigures;
}

export interface WorkerCalls {
  start(setup: WorkerSetup): Promise<void>;
  resize(share: number): Promise<void>;
  load(): Promise<WorkerLoad>;
  open(request: OpenRequest): Promise<VolumeReport>;
  /** Undefined if the volume has left this worker. */
  call(call: VolumeCall): Promise<VolumeReply | undefined>;
  /** Called when all the worker's volumes have left. */
  stop(): Promise<void>;
}

export interface MainCalls {
  /** The volume has failed, or one of its connections has ended. */
  changed(instance: number): Promise<void>;
  /** Before a connection's first write (`WriteRight.acquire`). */
  acquire(instance: number, connection: number): Promise<void>;
  /** A step of a group snapshot's barrier. */
  meet(meeting: number, step: 'arrive' | 'paused'): Promise<void>;
  removeMarker(volumeId: string): Promise<void>;
}

const callName = 'volumes';

/** A thread offers either `MainCalls` or `WorkerCalls`. */
export function offerCalls<Calls extends MainCalls | WorkerCalls>(
  threads: ThreadCalls,
  calls: Calls,
): void {
  threads.offer(callName, (name: string, values: unknown[]) => applyCall(calls, name, values));
}

export function callsOf<Calls extends object>(threads: ThreadCalls, thread: number): Calls {
  return callsThrough((name, values) => threads.call(thread, callName, [name, values]));
}

export function applyCall(target: object, name: string, values: readonly unknown[]): unknown {
  return Reflect.apply(Reflect.get(target, name), target, values);
}
