/** Limits concurrent copies: a row takes one slot, and a blob one per 128 KiB, up to eight. */
import { Gate, type MemoryBudget } from '#common';
import { blobReadBytesMax, longReadBytes } from '#wire';

const slotBytes = blobReadBytesMax / 8;

/** The comparison waits for a free slot before it looks for the next difference. */
export function copySlots(copiesInFlightMax: number): Gate {
  return new Gate({ name: 'copies', inFlightMax: copiesInFlightMax, waitingMax: 1024 });
}

/**
 * Runs a copy that reads `bytes` in all, within the budget of memory. A copy holds the memory of
 * two long reads.
 */
export function copyStep<T>(
  memory: MemoryBudget,
  bytes: number,
  copy: () => Promise<T>,
): Promise<T> {
  const step = { job: 'repair', bytes: Math.min(bytes, 2 * longReadBytes), isEssential: true };
  return memory.step(step, copy);
}

export function slotsOf(blobBytes: number): number {
  return Math.max(1, Math.ceil(Math.min(blobBytes, blobReadBytesMax) / slotBytes));
}
