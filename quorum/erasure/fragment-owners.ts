/** The devices to which a ring assigns the fragments of a blob. */
import { Failure } from '#common';
import type { Placement } from '../placement.ts';
import type { FragmentRing } from './fragment-ring.ts';
import { fragmentPlacement } from './fragment-ring.ts';

export type FragmentPlacementOf = (width: number) => FragmentPlacement;

export interface FragmentPlacement extends Placement {
  /** During a ring change: the previous owner of each fragment. */
  formerOf?(hash: number): readonly number[];
}

/**
 * Derives the placement from a ring's devices. The returned placement throws for a ring without
 * devices.
 */
export function fragmentPlacementOfRing(ring: object): FragmentPlacementOf {
  return (width) => {
    if (isFragmentRing(ring)) {
      const now = fragmentPlacement(ring, width);
      const { before } = ring;
      if (before === undefined) return now;
      const { primariesOf: formerOf } = fragmentPlacement(before, width);
      return { ...now, formerOf };
    }
    const message =
      'No fragment placement is configured for this erasure code. Report this as a bug';
    throw new Failure('invalid', 'fragment-ring-missing', message, { facts: { fragments: width } });
  };
}

function isFragmentRing(ring: object): ring is FragmentRing {
  return 'devices' in ring && 'partitionOf' in ring;
}

/** With fewer owners than fragments, the owners are assigned round-robin. */
export function ownersOf<T>(owners: readonly T[], fragments: number): T[] {
  return Array.from({ length: fragments }, (_, index) => owners[index % owners.length]).filter(
    (owner) => owner !== undefined,
  );
}
