/** What kind of cluster a seed simulates. */

export interface ClusterProfile {
  /** How far the clocks that make row versions may be off. */
  readonly versionSkewMs: number;
  /** The same for the object service's own clock. Locks and lifecycle rules are about wall time, so they are judged only where it is nearly right. */
  readonly serviceSkewMs: number;
  /** With any, changes wait for leases instead of fencing. */
  readonly nodesWithoutEpochs: readonly string[];
}

export const smallSkewMs = 1_000;
const largeSkewMs = 20 * 60_000;

export function profileOf(seed: number): ClusterProfile {
  const isMixed = seed % 8 === 0;
  return {
    versionSkewMs: isMixed ? smallSkewMs : largeSkewMs,
    serviceSkewMs: isMixed || seed % 2 === 1 ? smallSkewMs : largeSkewMs,
    nodesWithoutEpochs: isMixed ? ['an earlier release'] : [],
  };
}
