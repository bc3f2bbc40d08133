/**
 * What passes between the data plane and the control plane: one interface in each direction. With two processes, `planes/` carries both;
 * `planes/link/link.ts` says what a member may take and return.
 */

import type { Duplex } from 'node:stream';
import type { VolumeExportsOptions } from '#block-gateway';
import type { RawHandler } from '#cloud/api';
import type { IdentitySource } from '#cloud/identity/follower';
import type { Rows } from '#cluster';
import type { DoubtfulDocument } from '#common';
import type { NodeJob, NodeWork } from '#membership/nodes/peer-work';
import type { ListenersTls } from '#membership/tls/public-tls';
import type { TrafficByContainer } from '#proxy';
import type { ControlHandler } from '#wire/operator/protocol';
import type {
  CloudStatus,
  Endpoints,
  MissingRequirement,
  ProcessLine,
  ServiceLine,
} from '../cloud-types.ts';
import type { Handlers } from '../control/call-table.ts';
import type { HostConnection, KnownHost } from '../hosts/protocols.ts';
import type { MachineReport } from '../machines/machine-types.ts';
import type { GatewayCalls, ObjectStore } from '../planes/storage-calls.ts';

export type ControlCalls = Partial<Handlers>;

/** What the control plane uses of the data plane. */
export interface DataPlane {
  readonly endpoints: Endpoints;
  readonly tls: Pick<ListenersTls, 'tls' | 'authority'> | undefined;
  readonly tables: Rows;
  readonly objects: ObjectStore;
  readonly gateway: GatewayCalls;
  /** The handlers of the object store, for requests that arrive at the API port. */
  readonly swift: RawHandler;
  readonly s3: RawHandler;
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
export interface ControlPlane extends IdentitySource {
  /** Answers the calls of the control socket that the data plane does not know. */
  call(name: string, ...call: Parameters<ControlHandler>): Promise<unknown>;
  /** The compute host that was last given the certificate with this fingerprint. */
  findHost(fingerprint: string): Promise<KnownHost | undefined>;
  takeHost(connection: HostConnection, socket: Duplex): void;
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

/** The control plane's part of `status`. */
export interface ControlStatus extends Pick<CloudStatus, 'accelerators' | 'datapaths'> {
  /** These make the cloud unhealthy. */
  readonly faults: readonly string[];
  /** These make it degraded. */
  readonly outages: readonly string[];
  /** These are listed as problems, and do not affect health. */
  readonly problems: readonly string[];
  readonly repaired: readonly string[];
  readonly notes: readonly string[];
  readonly missingRequirements: readonly MissingRequirement[];
  readonly services: readonly ServiceLine[];
  readonly processes: readonly ProcessLine[];
  /** Facts about machines, and what losing each would cause. */
  readonly machines: readonly MachineReport[];
  /** Of the other members, and of a separate control plane, whose `node` is empty. */
  readonly jobs: readonly NodeJob[];
}

/** Joins the parts that several services report. */
export function joinStatus(parts: readonly Partial<ControlStatus>[]): ControlStatus {
  return {
    faults: parts.flatMap((part) => part.faults ?? []),
    outages: parts.flatMap((part) => part.outages ?? []),
    problems: parts.flatMap((part) => part.problems ?? []),
    repaired: parts.flatMap((part) => part.repaired ?? []),
    notes: parts.flatMap((part) => part.notes ?? []),
    accelerators: Object.assign({}, ...parts.map((part) => part.accelerators)),
    datapaths: Object.assign({}, ...parts.map((part) => part.datapaths)),
    missingRequirements: parts.flatMap((part) => part.missingRequirements ?? []),
    services: parts.flatMap((part) => part.services ?? []),
    machines: parts.flatMap((part) => part.machines ?? []),
    jobs: parts.flatMap((part) => part.jobs ?? []),
    processes: parts.flatMap((part) => part.processes ?? []),
  };
}
