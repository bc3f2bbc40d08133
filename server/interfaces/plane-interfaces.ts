/**
 * The interfaces between the data plane and the control plane, one in each direction. Between two
 * processes they are carried by `wire/rpc/rpc-channel.ts`, which limits the types of their
 * arguments.
 */

import type { VolumeExportsOptions } from '#block-gateway';
import type { SuspectDocument } from '#common';
import type { ShareServers } from '#common/share-plan';
import type { RawHandler } from '#core/api';
import type { Handlers } from '#core/control/calls/call-table';
import type { IdentitySource } from '#core/identity/follower';
import type { HostSessions } from '#membership/cluster-port';
import type { Endpoints } from '#membership/endpoints';
import type { CloudStatus } from '#membership/status/cloud-status';
import type { NodeWork } from '#membership/status/peer-work';
import type { ControlStatus } from '#membership/status/status-parts';
import type { ListenersTls } from '#membership/tls/public-tls';
import type { TargetCalls, TrafficByContainer } from '#proxy';
import type { Rows } from '#quorum';
import type { ControlHandler } from '#wire/operator/protocol';
import type { GatewayCalls, ObjectStore } from './storage-calls.ts';

export type ControlCalls = Partial<Handlers>;

/** The S3 and Swift handlers, for requests that arrive at the API port. */
export interface ObjectApi {
  readonly swift: RawHandler;
  readonly s3: RawHandler;
}

/** The data plane, as the control plane uses it. */
export interface DataPlane {
  readonly endpoints: Endpoints;
  readonly tls: Pick<ListenersTls, 'tls' | 'authority'> | undefined;
  readonly tables: Rows;
  readonly objects: ObjectStore;
  readonly targets: TargetCalls;
  readonly gateway: GatewayCalls;
  readonly shares: ShareServers;
  /** Whether volumes are still coming back from a backup of the whole cloud. */
  isRestoring(): Promise<boolean>;
  /** The cluster port. `listen` fails with the reason if the port cannot be opened. */
  readonly hosts: { listen(): Promise<void>; dismiss(name: string): Promise<void> };
  /** The data plane's calls of the control socket. */
  readonly calls: ControlCalls;
  /** The copy of identity has changed on disk. Resolves when the change is in force. */
  identityChanged(): Promise<void>;
  /** On a member: resolves when the change is in force on the other members too. */
  readonly replicateIdentity?: () => Promise<void>;
  doubtfulS3Documents(
    projectIds: () => Promise<readonly string[]>,
    signal: AbortSignal,
  ): AsyncIterable<SuspectDocument>;
  /** The accounts that have containers, with or without a project. The call asks every device. */
  storedAccounts(): Promise<readonly string[]>;
  /** The object traffic counted since the last call. */
  takeTraffic(): Promise<TrafficByContainer>;
  status(): Promise<CloudStatus>;
}

/** The control plane, as the data plane uses it. */
export interface ControlPlane extends IdentitySource, HostSessions {
  /** Handles the operator calls that the data plane does not handle. */
  call(name: string, ...call: Parameters<ControlHandler>): Promise<unknown>;
  /** The control plane's metrics, as Prometheus text. */
  metrics(): Promise<string>;
  /**
   * Includes the compute hosts' work, and the control plane's own work if the control plane is a
   * separate process.
   */
  failingWork(): Promise<readonly NodeWork[]>;
  /** The key of an encrypted volume; undefined if the key manager has no key with this id. */
  findVolumeKey(keyId: string): Promise<Buffer | undefined>;
  serviceProject(): Promise<string>;
  /** Whether a compute host may open a disk. */
  readonly isDiskAt: NonNullable<VolumeExportsOptions['isAt']>;
  /** An object of this account was stored or deleted. */
  stored(account: string): void;
  status(): Promise<ControlStatus>;
}
