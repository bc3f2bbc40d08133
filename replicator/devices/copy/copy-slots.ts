/** Limits concurrent copies: a row takes one slot, and a blob one per 128 KiB, up to eight. */
import { Gate } from '#common';
import { blobReadBytesMax } from '#wire';

const slotBytes = blobReadBytesMax / 8;

/** The comparison waits for a free slot before it looks for the next difference. */
export function copySlots(copiesInFlightMax: number): Gate {
  return new Gate({ name: 'copies', inFlightMax: copiesInFlightMax, waitingMax: 1024 });
}

export function slotsOf(blobBytes: number): number {
  return Math.max(1, Math.ceil(Math.min(blobBytes, blobReadBytesMax) / slotBytes));
}
