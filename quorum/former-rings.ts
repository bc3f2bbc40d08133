/**
 * The rings before the first and the latest wave of a ring change. The primaries of these rings
 * keep a moved blob until repair releases it, which may be at the end of the change. A deletion
 * must reach those primaries too, or repair would copy the blob back, and it would keep its space
 * until garbage collection.
 */
import { fragmentPlacementOfRing, ownersOf } from './erasure/fragment-owners.ts';
import type { Placement } from './placement.ts';
import type { RingLike } from './ring-placement.ts';

export class FormerRings {
  private rings: { readonly ring: RingLike; readonly byWidth: Map<number, Placement> }[] = [];
  private isInWave = false;

  follow(next: RingLike | Placement): void {
    const ring = 'before' in next ? next.before : undefined;
    // The last map of a change follows that of its last wave, after the release of all old copies.
    if (ring === undefined && !this.isInWave) this.rings = [];
    if (ring !== undefined) this.rings = [...this.rings.slice(0, 1), { ring, byWidth: new Map() }];
    this.isInWave = ring !== undefined;
  }

  replicaOwners(hash: number): number[] {
    return this.rings.flatMap(({ ring }) =>
      ring.primaries(ring.partitionOf(hash)).map(({ id }) => id),
    );
  }

  fragmentOwners(hash: number, { width, index }: { width: number; index: number }): number[] {
    return this.rings.flatMap(({ ring, byWidth }) => {
      const placement = byWidth.getOrInsertComputed(width, fragmentPlacementOfRing(ring));
      return ownersOf(placement.primariesOf(hash), width)[index] ?? [];
    });
  }
}
