/** The control calls between the main thread and the other workers. */

import type { Address, FailingWork, JobStatus, KeyAndCertificate, ThreadCalls } from '#common';
import type { Mapping } from '#common/memory/aligned-region';
import { callsThrough } from '#common/threads/calls-through';
import type { MapFile } from '#membership/cluster-map';
import type { NodeAddress } from '#membership/membership';
import type { BaseAddress } from '#membership/ports';
import type { RequestStream } from '#proxy';
import type { Traffic } from '#proxy/traffic';
import type { RegionLink } from '#replicator/regions/buckets/bucket-calls';
import type { RingEpochs, TlsIdentity } from '#wire';
import type { ControlPlane } from '../interfaces/plane-interfaces.ts';
import type { ConnectionKind } from '../process/machine.ts';

export interface ObjectsStart {
  readonly map: MapFile;
  readonly member: string | undefined;
  readonly addresses: readonly NodeAddress[];
  readonly salt: Buffer;
  readonly handoverKey: Buffer | undefined;
  readonly soleCoordinator: boolean;
}

export type TrafficEntries = readonly (readonly [
  string,
  readonly (readonly [string, Traffic])[],
])[];

export interface RegionsState {
  readonly self: ReturnType<RegionLink['self']>;
  readonly peers: ReturnType<RegionLink['peers']>;
  readonly removed: ReturnType<RegionLink['removed']>;
  readonly reachable: readonly string[];
  readonly isStale: boolean;
}

export interface WorkerCalls {
  /** Takes the port to another worker, which the main thread has just posted. */
  connect(): Promise<void>;
  disconnect(worker: number): Promise<void>;
  isWaitingFor(worker: number): Promise<boolean>;
  /** It has no connection and no pending call, and lends no memory. */
  isSettled(): Promise<boolean>;
  /** Takes over a connection that another worker has accepted. The main thread offers this too. */
  accept(address: Address, kind: ConnectionKind, fd: number): Promise<void>;
  /** Takes over a copy of the main thread's listener, and accepts from it while serving. */
  shareListener(address: Address, kind: ConnectionKind, fd: number): Promise<void>;
  closeSharedListener(address: Address): Promise<void>;
  /** Starts or stops accepting. Afterwards it passes no connection to a worker without weight. */
  followWeights(): Promise<void>;
  /** Ends the connections to a cluster's shared address. */
  dropConnectionsAt(host: string): Promise<void>;
  loadObjects(): Promise<void>;
  disownMappings(): Promise<Mapping[]>;
  watchIdleMemory(shrinksCaches: boolean): Promise<void>;
  /** As JSON. */
  metrics(): Promise<string>;
  failingWork(): Promise<FailingWork[]>;
  jobs(): Promise<JobStatus[]>;
  flushLog(): Promise<void>;
}

/** Offered by the workers of an API node. */
export interface ObjectWorkerCalls {
  openObjects(start: ObjectsStart): Promise<void>;
  follow(
    map: MapFile,
    member: string | undefined,
    addresses: readonly NodeAddress[],
  ): Promise<void>;
  listen(baseAddress: BaseAddress, pair: KeyAndCertificate | undefined): Promise<void>;
  /** Follows `listen`. Requests for other services go to the main thread's socket. */
  listenAtApiPort(address: Address, socket: string): Promise<void>;
  closeApiPort(): Promise<void>;
  replaceCertificate(pair: KeyAndCertificate): Promise<void>;
  identityChanged(): Promise<void>;
  takeTraffic(): Promise<TrafficEntries>;
  flushRequests(): Promise<void>;
  /** Undefined ends the link. */
  followRegions(state: RegionsState | undefined): Promise<void>;
  /** Loads the volume engine, and offers its calls. */
  offerVolumes(): Promise<void>;
  prepareToEnd(): Promise<boolean>;
  closeListeners(): Promise<void>;
  closeObjects(): Promise<void>;
  closeCluster(): Promise<void>;
}

/** Offered by the workers of a process that serves devices to other nodes. */
export interface DeviceWorkerCalls {
  serveDevices(address: { host: string; port: number }, epochs: RingEpochs): Promise<void>;
  /** Resolves when no client of an older ring is connected. */
  followEpochs(epochs: RingEpochs): Promise<void>;
  reloadCertificates(): Promise<void>;
  closeDeviceServer(): Promise<void>;
}

/** Offered by the main thread of an API node. */
export interface MainCalls
  extends Pick<ControlPlane, 'logIn' | 'validateLentToken' | 'publishIdentity'> {
  /** Waits for the member's lease on its copy of identity, and returns its remaining time. */
  confirmLease(): Promise<number>;
  stored(accounts: readonly string[]): Promise<void>;
  keepRequests(stream: RequestStream, block: Uint8Array): Promise<void>;
  clientCertificate(): Promise<TlsIdentity>;
}

export interface MainRegionCalls {
  callRegion(region: string, urgent: boolean, name: string, values: unknown[]): Promise<unknown>;
}

export interface MainDeviceCalls {
  serverCertificate(): Promise<TlsIdentity>;
}

export function offerCalls<Calls extends object>(threads: ThreadCalls, calls: Calls): void {
  for (const [name, call] of Object.entries(calls)) threads.offer(name, call);
}

export function callsOf<Calls extends object>(threads: ThreadCalls, thread: number): Calls {
  return callsThrough((name, values) => threads.call(thread, name, values));
}
