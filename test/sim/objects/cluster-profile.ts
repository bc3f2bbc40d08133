/** What kind of cluster a seed simulates. */

export interface ClusterProfile {
  /** How far the clocks that make row versions may be off. */
  readonly versionSkewMs: number;
  /** The same for the object service's own clock. Locks and lifecycle rules are about wall time, so they are judged only where it is nearly right. */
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
