/** What identity needs of the link between regions, and the calls that it makes over it. */
import type { RowChange } from './replicated-tables.ts';

export interface RegionView {
  readonly self: string;
  /** Identity's home. */
  readonly home: string;
  readonly peers: readonly { readonly name: string; readonly isReachable: boolean }[];
  readonly removed: readonly string[];
}

export interface RegionLink {
  /** `fresh` bypasses a cache of about a second. */
  view(fresh?: boolean): Promise<RegionView>;
  moveHome(region: string): Promise<void>;
  peer(region: string, isUrgent: boolean): IdentityPeer;
}

/** A point in the home's history. The run is new at each start of the home, since its database may have been restored. */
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
  /** False asks for a snapshot. */
  readonly isApplied: boolean;
  /** Logouts that the replica accepted while it was cut off. */
  readonly revocations: readonly RowChange[];
}

export interface IdentityPeer {
  /** From the home to a replica. */
  receive(update: Update): Promise<Receipt>;
  /** From a replica to the home. False if the changes conflict with one after `base`. Either way the replica is brought up to date first. */
  propose(base: Position | undefined, changes: Buffer): Promise<boolean>;
}
