/**
 * A pool of places that tenants share without a queue.
 *
 * A place cannot be taken back from its holder, so fairness needs places that stay free. Any tenant may fill the first three quarters
 * of the pool. The last quarter is the reserve: a tenant gets a place from it only while it holds fewer places than are free.
 * With 1,024 places, tenants that take all they can and return nothing get 768, 128, 64, 32 and so on.
 */

/** The places of a pool that no single tenant can take. A pool of fewer than four places has none. */
export const reserveOf = (slotsMax: number): number => Math.floor(slotsMax / 4);

export interface PoolUse {
  readonly placesMax: number;
  /** Places held by all tenants. */
  readonly inUse: number;
  /** Places held by the tenant that asks. */
  readonly held: number;
}

/** Whether a tenant may take `count` more places. */
export function isWithinShare({ placesMax, inUse, held }: PoolUse, count = 1): boolean {
  const left = placesMax - inUse - count;
  return left >= reserveOf(placesMax) || (left >= 0 && held <= left);
}

/** Counts the places of each tenant. A tenant is any string, usually a project id. */
export class Shares {
  readonly placesMax: number;
  private readonly held = new Map<string, number>();
  private total = 0;

  constructor(slotsMax: number) {
    this.placesMax = slotsMax;
  }

  get inUse(): number {
    return this.total;
  }

  heldBy(tenant: string): number {
    return this.held.get(tenant) ?? 0;
  }

  hasRoomFor(tenant: string, count = 1): boolean {
    const { placesMax, total } = this;
    return isWithinShare({ placesMax, inUse: total, held: this.heldBy(tenant) }, count);
  }

  /** Takes places if the tenant's share allows it. Each success needs one `release` of the same count. */
  tryTake(tenant: string, count = 1): boolean {
    if (!this.hasRoomFor(tenant, count)) return false;
    this.held.set(tenant, this.heldBy(tenant) + count);
    this.total += count;
    return true;
  }

  release(tenant: string, count = 1): void {
    const left = this.heldBy(tenant) - count;
    if (left > 0) this.held.set(tenant, left);
    else this.held.delete(tenant);
    this.total -= count;
  }
}
