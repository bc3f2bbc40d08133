/** What the share server needs of its process. */
import type { Clock, Logger, WorkObservers } from '#common';
import type { ExportAddress } from '#common/mounts/export-address';
import type { Net } from '#common/net';
import type { ShareSettings } from './settings.ts';

export interface Place {
  /** The IP address at which the daemons listen. It may be a wildcard. */
  readonly address: string;
  /** See `ShareReport.host`. */
  readonly host?: string | undefined;
  /** Another machine may take the address over. */
  readonly isVirtual?: boolean | undefined;
}

/** An access key that works now. */
export interface Login {
  readonly accessKey: string;
  readonly secretKey: string;
  readonly projectId: string;
  readonly mayWrite: boolean;
}

export interface ShareVolumes {
  /** Whether another machine holds the volume, and is still connected to it. */
  isHeldElsewhere(id: string): Promise<boolean>;
  /** Ends the hold of any other machine. */
  take(id: string): Promise<ExportAddress>;
  /** Does nothing if another machine has taken it meanwhile. */
  giveBack(id: string): Promise<void>;
  /** Serves `VOLUME@SNAPSHOT` over NBD. */
  readonly socketPath: string;
}

export interface ShareIdentity {
  loginsOf(projectIds: readonly string[]): Promise<readonly Login[]>;
  isProjectOpen(id: string): Promise<boolean>;
  /** Returns how to unsubscribe. */
  onChange(listener: () => void): () => void;
}

export interface DaemonParts {
  readonly logFolder: string;
  readonly clock: Clock;
  readonly net: Net;
  readonly log: Logger;
}

export interface ShareParts extends DaemonParts {
  /** Under `/run`, and different for each cloud of a machine. */
  readonly folder: string;
  readonly settings: ShareSettings;
  readonly observers: WorkObservers;
  readonly volumes: ShareVolumes;
  readonly identity: ShareIdentity;
  /** Where this machine serves the shares. Undefined while that is the task of another. */
  findPlace(): Promise<Place | undefined>;
}
