/**
 * Stops a writer that was suspended with blob references in its memory.
 *
 * 1. A writer notes the time before it stores a blob, or reads a reference that may be removed
 *    before its own row is written. Its write carries that time as `heldSinceUs`.
 * 2. Before garbage collection condemns or deletes blobs, it raises the reference fence of every
 *    device to half a grace period ago.
 * 3. A device rejects a write whose time is before its fence.
 *
 * The check is made by the device, so it holds wherever the writer was suspended, and also if its
 * clocks stood still meanwhile.
 */
import { type Clock, Failure, isFailure } from '#common';
import { referenceFenceScope } from '#wire';
import type { Core } from '../core.ts';
import type { ReplicaFailure } from '../quorum.ts';
import type { Tables } from '../tables.ts';

/** The source of `heldSinceUs`. */
export class ReferenceClock {
  private readonly clock: Clock;
  private fenceUs = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** For references that the caller is about to hold. */
  heldSinceUs(): number {
    return Math.max(this.clock.earliestUs(), this.fenceUs);
  }

  /**
   * Rethrows the error of a write. A fence that has rejected the write is in the past, whatever
   * this clock shows, so a wrong clock on either side fails one write and not all later writes.
   */
  readonly observe = (error: unknown): never => {
    const fenceUs = isFailure(error) ? error.facts.referenceFenceUs : undefined;
    if (typeof fenceUs === 'number') this.fenceUs = Math.max(this.fenceUs, fenceUs);
    throw error;
  };

  /** The same tables, with `observe` on every write that can be late. */
  observing(tables: Tables): Tables {
    return {
      get: (ref, want) => tables.get(ref, want),
      lookUp: (ref, want) => tables.lookUp(ref, want),
      put: (ref, value, options) => {
        const writing = tables.put(ref, value, options);
        return value.heldSinceUs === undefined ? writing : writing.catch(this.observe);
      },
      delete: (ref, options) => tables.delete(ref, options),
      putAt: (ref, value, options) => tables.putAt(ref, value, options),
      update: (ref, change, options) => tables.update(ref, change, options).catch(this.observe),
      list: (request) => tables.list(request),
      checkHandoffs: (...key) => tables.checkHandoffs(...key),
      totals: (table, partition, fence) => tables.totals(table, partition, fence),
      raiseFence: (fence, over) => tables.raiseFence(fence, over),
      carry: (request) => tables.carry(request),
    };
  }
}

/**
 * Throws if a device rejected the write as late. Another device may have accepted the write before
 * its own fence was raised.
 */
export async function checkNotLate(core: Core, failures: readonly ReplicaFailure[]): Promise<void> {
  const late = failures.find(({ error }) => isFailure(error) && error.code === 'reference-late');
  if (late === undefined) return;
  const referenceFenceUs = await core
    .replica(late.device)
    .call('row', 0, (device) => device.raiseFence({ scope: referenceFenceScope, epoch: 0 }));
  const message =
    'The request took so long that garbage collection may delete its data, or a clock is wrong. Send it again';
  throw new Failure('unreachable', 'no-quorum', message, {
    facts: { what: 'write', referenceFenceUs },
    cause: late.error,
  });
}
