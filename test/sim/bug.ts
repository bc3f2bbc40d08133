/** A bug that is planted in the product, to prove that a simulation finds it. */

export interface Edit {
  readonly file: string;
  readonly from: string;
  readonly to: string;
}

export interface Bug extends Edit {
  readonly name: string;
  /** The simulation that should find it. The default is the cluster simulation. */
  readonly only?:
    | 'product'
    | 'owners'
    | 'regions'
    | 'region-link'
    | 'failover'
    | 'rollbacks'
    | 'leases'
    | 'members'
    | 'member-record'
    | 'objects'
    | 'volumes'
    | 'gateways';
  /** Workers per process, for a bug that seeds with one worker cannot show. */
  readonly workers?: number;
  /** Simulated time per seed, for a bug that a directed fault shows without random ones. */
  readonly days?: string;
  /** Further edits that the bug needs. */
  readonly also?: readonly Edit[];
}
