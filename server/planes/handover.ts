/** The values that the two planes exchange when the control plane starts. */
import type { KeyAndCertificate } from '#common';
import type { Timeline } from '#common/time/timeline';
import type { CloudInfo } from '#core/control/calls/call-results';
import type { ControlPlaneParts } from '../control-plane/control-plane-parts.ts';
import type { ControlPlane, DataPlane } from '../interfaces/plane-interfaces.ts';
import type { GatewayCalls } from '../interfaces/storage-calls.ts';
import type { ServerContext } from '../process/context.ts';
import type { ServedRows } from './remote-rows.ts';

/** The file descriptor of the RPC connection in the control plane's process. */
export const linkDescriptor = 3;

export interface ServedDataPlane extends Omit<DataPlane, 'tls' | 'tables' | 'gateway'> {
  readonly tls:
    | {
        readonly pair: KeyAndCertificate;
        readonly authority: string | undefined;
        currentPair(): Promise<KeyAndCertificate>;
      }
    | undefined;
  readonly tables: ServedRows;
  readonly gateway: Omit<GatewayCalls, 'socketOf'>;
}

export interface Handover {
  readonly data: ServedDataPlane;
  readonly parts: Omit<ControlPlaneParts, 'folder'>;
  /**
   * Includes the data plane's settings, so a restart of the control plane alone changes no setting.
   */
  readonly context: Pick<ServerContext, 'clusterId' | 'name' | 'settings'>;
}

export interface ServedControlPlane {
  readonly control: Omit<ControlPlane, 'takeHost' | 'stored'>;
  stored(accounts: readonly string[]): Promise<void>;
  /** Absent where the planes share a process, and so the certificate. */
  replaceCertificate?(pair: KeyAndCertificate): Promise<void>;
  info(): Promise<CloudInfo>;
  listen(): Promise<void>;
  startWork(): Promise<void>;
}

export interface ControlRoot {
  /** The data plane keeps the time for both planes. */
  ping(timeline: Timeline): Promise<void>;
  /** Opens the database and identity. */
  open(handover: Handover): Promise<{ openServices(): Promise<ServedControlPlane> }>;
}
