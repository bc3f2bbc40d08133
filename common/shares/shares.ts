/**
 * A pool of slots that tenants share without a queue.
 *
 * Slots cannot be preempted, so fairness needs some to stay free. Any tenant may fill the first
 * three quarters. The last quarter is the reserve: a tenant gets a slot from it only while it holds
 * fewer than are free. Of 1,024 slots, tenants that take all they can and release nothing get 768,
 * 128, 64, 32 and so on.
 */

/** The slots that no single tenant can take. A pool of fewer than four has none. */
export const reserveOf = (slotsMax: number): number => Math.floor(slotsMax / 4);

export interface PoolUse {
  readonly slotsMax: number;
  readonly inUse: number;
  /** Slots held by the requesting tenant. */
  readonly held: number;
}

export function isWithinShare({ slotsMax, inUse, held }: PoolUse, count = 1): boolean {
  const left = slotsMax - inUse - count;
  return left >= reserveOf(slotsMax) || (left >= 0 && held <= left);
}

/** Counts the slots of each tenant. A tenant is any string, usually a project ID. */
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
    return isWithinShare({ slotsMax: placesMax, inUse: total, held: this.heldBy(tenant) }, count);
  }

  /** Takes slots if the share allows it. Each success needs a `release` of the same count. */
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
