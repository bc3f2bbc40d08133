/**
 * The rings before the last waves of a ring change. Their primaries keep a moved blob until repair
 * releases it. A deletion must reach them too, or repair would copy the blob back, and it would
 * keep its space until garbage collection.
 */
import { fragmentPlacementOfRing, ownersOf } from './erasure/fragment-locator.ts';
import type { Placement } from './placement.ts';
import type { RingLike } from './ring-placement.ts';

/** Repair releases the copies of one wave during the next. */
const wavesMax = 2;

export class FormerRings {
  private rings: { readonly ring: RingLike; readonly byWidth: Map<number, Placement> }[] = [];
  private isInWave = false;

  follow(next: RingLike | Placement): void {
    const ring = 'before' in next ? next.before : undefined;
    // The last map of a change follows that of its last wave, after the release of all old copies.
    if (ring === undefined && !this.isInWave) this.rings = [];
    if (ring !== undefined) {
      const latest = { ring, byWidth: new Map() };
      // The map may change during a wave.
      this.rings = [latest, ...this.rings.slice(Number(this.isInWave))].slice(0, wavesMax);
    }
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
