/**
 * What passes between the data plane and the control plane: one interface in each direction. With two processes, `planes/` carries both;
 * `planes/link/link.ts` says what a member may take and return.
 */

import type { VolumeExportsOptions } from '#block-gateway';
import type { RawHandler } from '#cloud/api';
import type { IdentitySource } from '#cloud/identity/follower';
import type { Rows } from '#cluster';
import type { DoubtfulDocument } from '#common';
import type { Endpoints } from '#membership/endpoints';
import type { HostSessions } from '#membership/hosts/protocols';
import type { NodeWork } from '#membership/nodes/peer-work';
import type { CloudStatus } from '#membership/status/cloud-status';
import type { ControlStatus } from '#membership/status/status-parts';
import type { ListenersTls } from '#membership/tls/public-tls';
import type { TrafficByContainer } from '#proxy';
import type { ControlHandler } from '#wire/operator/protocol';
import type { Handlers } from '../operator/call-table.ts';
import type { GatewayCalls, ObjectStore } from './storage-calls.ts';

export type ControlCalls = Partial<Handlers>;

/** The handlers of the object store, for requests that arrive at another port than its own. */
export interface ObjectApi {
  readonly swift: RawHandler;
  readonly s3: RawHandler;
}

/** What the control plane uses of the data plane. */
export interface DataPlane {
  readonly endpoints: Endpoints;
  readonly tls: Pick<ListenersTls, 'tls' | 'authority'> | undefined;
  readonly tables: Rows;
  readonly objects: ObjectStore;
  readonly gateway: GatewayCalls;
  /** The port of nodes and compute hosts. `listen` fails with the reason when it cannot be opened. */
  readonly hosts: { listen(): Promise<void>; dismiss(name: string): Promise<void> };
  /** The data plane's calls of the control socket. */
  readonly calls: ControlCalls;
  /** The copy of identity has changed on disk. Resolves when the change is in force. */
  identityChanged(): Promise<void>;
  /** On a member: resolves when the change is in force on the others too. */
  readonly replicateIdentity?: () => Promise<void>;
  doubtfulS3Documents(
    projectIds: () => Promise<readonly string[]>,
    signal: AbortSignal,
  ): AsyncIterable<DoubtfulDocument>;
  /** The object traffic counted since the last call. */
  takeTraffic(): Promise<TrafficByContainer>;
  status(): Promise<CloudStatus>;
}

/** What the data plane asks of the control plane. */
export interface ControlPlane extends IdentitySource, HostSessions {
  /** Answers the calls of the control socket that the data plane does not know. */
  call(name: string, ...call: Parameters<ControlHandler>): Promise<unknown>;
  /** As Prometheus text; empty when the planes share a process, and so a registry. */
  metrics(): Promise<string>;
  /** Of its compute hosts, and its own when it is a separate process. */
  failingWork(): Promise<readonly NodeWork[]>;
  /** The key of an encrypted volume; undefined if the key manager has none with this id. */
  findVolumeKey(keyId: string): Promise<Buffer | undefined>;
  /** The id of the project `service`. */
  serviceProject(): Promise<string>;
  /** Whether a compute host may open a disk. */
  readonly isDiskAt: NonNullable<VolumeExportsOptions['isAt']>;
  /** An object of this account was stored or deleted. */
  stored(account: string): void;
  status(): Promise<ControlStatus>;
}
