/**
 * A volume's blob IDs are derived, so recovery can find segments and leftovers without a row for
 * each. They include the epoch, so two gateways never write the same blob.
 */
import { createHash } from 'node:crypto';

export function segmentBlobId(volumeId: string, number: number, epoch: number): string {
  return derived(`segment/${volumeId}/${number}/${epoch}`);
}

export function checkpointBlobId(
  volumeId: string,
  checkpoint: { readonly epoch: number; readonly serial: number },
  part: number,
): string {
  return derived(`checkpoint/${volumeId}/${checkpoint.epoch}/${checkpoint.serial}/${part}`);
}

/** A batch of the write log that is stored on the storage nodes. */
export function tailBlobId(volumeId: string, number: number, epoch: number, index: number): string {
  return derived(`tail/${volumeId}/${number}/${epoch}/${index}`);
}

function derived(name: string): string {
  return createHash('sha256').update(`pileus volume blob 1: ${name}`).digest('hex').slice(0, 32);
}
