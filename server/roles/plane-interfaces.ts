/** What passes between the data plane and the control plane: one interface in each direction. */

import type { TLSSocket } from 'node:tls';
import type { VolumeExportsOptions } from '#block-gateway';
import type { Door } from '#cloud/api';
import type { IdentitySource } from '#cloud/identity/follower';
import type { Tables } from '#cluster';
import type { PeerWork } from '#membership/peer-work';
import type { ObjectService } from '#objects';
import type { TrafficByContainer } from '#proxy';
import type { CloudStatus, Endpoints, Lack, ServiceLine } from '../cloud-types.ts';
import type { ControlHandler } from '../control/protocol.ts';
import type { Gateway } from './gateway.ts';
import type { ListenersTls } from './public-tls.ts';

export type ControlCalls = Readonly<Record<string, ControlHandler>>;

/** What the control plane uses of the data plane. */
export interface DataPlane {
  readonly endpoints: Endpoints;
  readonly tls: ListenersTls | undefined;
  readonly tables: Tables;
  readonly objects: ObjectService;
  readonly gateway: Gateway;
  /** The handlers of the object store, for requests that arrive at the API port. */
  readonly swift: Door;
  readonly s3: Door;
  /** Storage nodes and joining machines, which connect to the port of the compute hosts. */
  readonly nodes: {
    welcome(socket: TLSSocket): Promise<void>;
    admit(socket: TLSSocket): Promise<void>;
  };
  readonly peerWork: Pick<PeerWork, 'follow'>;
  /** The data plane's calls of the control socket. */
  readonly calls: ControlCalls;
  /** The copy of identity has changed on disk. Resolves when the change is in force. */
  identityChanged(): Promise<void>;
  /** The object traffic counted since the last call. */
  takeTraffic(): Promise<TrafficByContainer>;
  status(): Promise<CloudStatus>;
}

/** What the data plane asks of the control plane. */
export interface ControlPlane extends IdentitySource {
  /** The control plane's calls of the control socket. */
  readonly calls: ControlCalls;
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

/** The control plane's part of `status`. */
export interface ControlStatus {
  /** These make the cloud unhealthy. */
  readonly faults: readonly string[];
  /** These are listed as problems, and do not affect health. */
  readonly problems: readonly string[];
  readonly mended: readonly string[];
  readonly notes: readonly string[];
  readonly lacks: readonly Lack[];
  readonly services: readonly ServiceLine[];
}

/** Joins the parts that several services report. */
export function joinStatus(parts: readonly Partial<ControlStatus>[]): ControlStatus {
  return {
    faults: parts.flatMap((part) => part.faults ?? []),
    problems: parts.flatMap((part) => part.problems ?? []),
    mended: parts.flatMap((part) => part.mended ?? []),
    notes: parts.flatMap((part) => part.notes ?? []),
    lacks: parts.flatMap((part) => part.lacks ?? []),
    services: parts.flatMap((part) => part.services ?? []),
  };
}
