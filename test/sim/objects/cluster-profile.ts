/** The clock skew that a seed simulates. */

export interface ClusterProfile {
  /** The maximum skew of the clocks that generate row versions. */
  readonly versionSkewMs: number;
  /** The same for the object service. Locks and lifecycle are checked only if it is small. */
  readonly serviceSkewMs: number;
}

export const smallSkewMs = 1_000;
const largeSkewMs = 20 * 60_000;

export function profileOf(seed: number): ClusterProfile {
  const hasCloseClocks = seed % 8 === 0;
  return {
    versionSkewMs: hasCloseClocks ? smallSkewMs : largeSkewMs,
    serviceSkewMs: hasCloseClocks || seed % 2 === 1 ? smallSkewMs : largeSkewMs,
  };
}
