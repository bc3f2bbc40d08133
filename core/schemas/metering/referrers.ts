/** The table of measures in the ring, for garbage collection. Its rows refer to no blobs. */
export const table = 'measure';

export const measureReferrers = { [table]: 'nothing' } as const;
