/** A placement on what is left of a ring, so that its rows can be read without a quorum. */
import { type Placement, type RingLike, ringPlacement } from '#quorum';

/** A partition without a device left keeps its primaries, and so cannot be read. */
export function remainingPlacement(ring: RingLike, isLeft: (device: number) => boolean): Placement {
  const whole = ringPlacement(ring.before ?? ring);
  const known = new WeakMap<readonly number[], readonly number[]>();
  const left = (primaries: readonly number[]) => {
    const some = known.getOrInsertComputed(primaries, () => primaries.filter(isLeft));
    return some.length > 0 ? some : primaries;
  };
  return {
    classes: whole.classes,
    primariesOf: (hash) => left(whole.primariesOf(hash)),
    handoffsOf: (hash) => [...whole.handoffsOf(hash)].filter(isLeft),
    replicaSets: () => [...whole.replicaSets()].map(left),
  };
}
