/**
 * A volume's blob IDs are derived, so recovery can find segments and leftovers without a row for
 * each. They include the epoch, so two gateways never write the same blob.
 */
import { hash } from 'node:crypto';
import { blobIdInSlice } from '#wire/slices';

export interface SegmentId {
  readonly volume: string;
  readonly number: number;
  readonly epoch: number;
  /** The slice of its run. The default is 0. */
  readonly slice?: number | undefined;
}

export function segmentBlobId({ volume, number, epoch, slice = 0 }: SegmentId): string {
  return blobIdInSlice(derived(`segment/${volume}/${number}/${epoch}`), slice);
}

/** A segment of the run, which `volume` has written. */
export function segmentOfRun(
  volume: string,
  { epoch, slice }: Pick<SegmentId, 'epoch' | 'slice'>,
  number: number,
): SegmentId {
  return { volume, number, epoch, slice };
}

/** The segment, or the copy that a recovery in a later epoch uploads, which is in slice 0. */
export function copyOf(segment: SegmentId, epoch: number): SegmentId {
  return epoch === segment.epoch ? segment : { ...segment, epoch, slice: 0 };
}

export function checkpointBlobId(
  volumeId: string,
  checkpoint: { readonly epoch: number; readonly serial: number },
  part: number,
): string {
  return derived(`checkpoint/${volumeId}/${checkpoint.epoch}/${checkpoint.serial}/${part}`);
}

/** The spares of a checkpoint's part or of a segment's header (`spares.ts`). */
export const spareBlobIds = (id: string): string[] =>
  [1, 2].map((copy) => derived(`spare/${id}/${copy}`));

/** A batch of the write log that is stored on the storage nodes. */
export function tailBlobId(volumeId: string, number: number, epoch: number, index: number): string {
  return derived(`tail/${volumeId}/${number}/${epoch}/${index}`);
}

function derived(name: string): string {
  return hash('sha256', `pileus volume blob 1: ${name}`).slice(0, 32);
}
