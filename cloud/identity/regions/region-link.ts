/** Identity's interface to the region link, and the calls that it makes over it. */
import type { RowChange } from './replicated-tables.ts';

export interface PeerView {
  readonly name: string;
  /** New for each join. A name can be used again. */
  readonly id: string;
  /** Changes when the region is found to have been rolled back. */
  readonly epoch: string;
  readonly isReachable: boolean;
}

export interface RegionView {
  readonly self: string;
  readonly selfId: string;
  readonly epoch: string;
  readonly home: string;
  readonly peers: readonly PeerView[];
  readonly removedRegions: readonly {
    readonly id: string;
    readonly name: string;
    readonly atUs: number;
  }[];
}

export interface RegionLink {
  /** `fresh` bypasses a cache of about a second. */
  view(fresh?: boolean): Promise<RegionView>;
  moveHome(region: string): Promise<void>;
  peer(region: string, isUrgent: boolean): IdentityPeer;
}

/** A point in the home's history. Each start begins a new run, in case of a restore. */
export interface Position {
  readonly run: string;
  readonly epoch: number;
}

export interface Update {
  readonly to: Position;
  /** The epoch that the changes build on. Without it they are a snapshot of all rows. */
  readonly from?: number;
  readonly changes?: Buffer;
}

export interface Receipt {
  /** False requests a snapshot. */
  readonly isApplied: boolean;
  /** Logouts that the replica accepted while it was cut off. */
  readonly revocations: readonly RowChange[];
}

export interface IdentityPeer {
  /** From the home to a replica. */
  receive(update: Update): Promise<Receipt>;
  /** From a replica to the home, which first updates it. False on a conflict after `base`. */
  propose(base: Position | undefined, changes: Buffer): Promise<boolean>;
}
