/** Identity's interface to the region link, and the calls that it makes over it. */
import type { RowChange } from './replicated-tables.ts';

export interface RegionView {
  readonly self: string;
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
