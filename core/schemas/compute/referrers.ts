/** The compute service's table in the ring, for garbage collection. Its rows refer to no blobs. */
export const leaseTable = 'host-lease';

export const computeReferrers = { [leaseTable]: 'nothing' } as const;
