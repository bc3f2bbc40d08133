/** Identity's interface to the region link, and the calls that it makes over it. */
import type { AuthorizationSnapshot } from '../authorization-snapshot.ts';
import type { Branch } from './history.ts';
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
  /** The epoch that the changes build on. Otherwise they replace the partitions of `repair`. */
  readonly from?: number;
  readonly changes?: Buffer;
  /** The branches that the replica lacks. */
  readonly branches?: readonly Branch[];
  readonly repair?: {
    readonly partitions: readonly number[];
    /** The digest of all the home's rows. */
    readonly root: string;
    /** The `basis` of the replica's summary. */
    readonly basis: number;
  };
}

export interface Receipt {
  /** False requests a comparison. */
  readonly isApplied: boolean;
  /** Logouts that the replica accepted while it was cut off. */
  readonly revocations: readonly RowChange[];
  /** How many rows a comparison has repaired. */
  readonly differences?: number;
}

export interface Summary {
  /** The replica's own epoch, which any change there raises. */
  readonly basis: number;
  readonly branches: readonly Pick<Branch, 'id' | 'seq'>[];
  readonly digests: readonly (readonly [partition: number, digest: string])[];
}

export interface Verified {
  readonly differences: number;
  readonly error?: string;
}

export interface IdentityPeer {
  // The home makes this call to a replica.
  receive(update: Update): Promise<Receipt>;
  summarize(): Promise<Summary>;
  history(): Promise<{ readonly rows: Buffer; readonly branches: readonly Branch[] }>;

  /**
   * A replica makes this call to the home, which first updates the replica. False on a conflict
   * after `base`.
   */
  propose(
    base: Position | undefined,
    changes: Buffer,
    caller?: AuthorizationSnapshot,
  ): Promise<boolean>;
  /** A replica makes this call to the home, which compares its rows with each of these regions. */
  verify(regions: readonly string[]): Promise<Verified>;
}
