/** Copies a blob from the first device with an intact replica, chunk by chunk. */
import { giveBack, isFailure } from '#common';
import { giveAllBack, readPieces } from '#quorum';
import { type BlobInfo, type BlobKey, blobReadBytesMax, longReadBytes } from '#wire';
import { type DeviceClient, nearFirst } from '../device-client.ts';
import type { CopyOutcome } from './row-copy.ts';

export async function copyBlob(
  { id, hash, length }: BlobInfo,
  sources: readonly DeviceClient[],
  target: DeviceClient,
  wait: (bytes: number) => Promise<void>,
): Promise<CopyOutcome> {
  const key = { id, hash };
  let failed: unknown;
  let corrupt = false;
  for (const source of nearFirst(sources)) {
    try {
      await stream({ key, length }, source, target, wait);
      source.readBytes += length;
      target.writtenBytes += length;
      return { outcome: 'copied', bytes: length, written: 1 };
    } catch (error) {
      if (isFailure(error) && error.code === 'device-full') return { outcome: 'failed', error };
      if (isFailure(error, 'corrupt')) corrupt = true;
      else if (!isFailure(error, 'missing')) failed = error;
    }
  }
  if (failed !== undefined) return { outcome: 'failed', error: failed };
  if (corrupt) return { outcome: 'irreparable', reason: 'no intact replica of the blob' };
  // The blob was deleted concurrently.
  return { outcome: 'copied', bytes: 0, written: 0 };
}

async function stream(
  { key, length }: { readonly key: BlobKey; readonly length: number },
  source: DeviceClient,
  target: DeviceClient,
  wait: (bytes: number) => Promise<void>,
): Promise<void> {
  if (length <= blobReadBytesMax) {
    await wait(length);
    const whole = await source.call((service) => service.readBlob(key, 0, length));
    await target.call((service) => service.putBlob(key, [whole], {}));
    giveBack(whole);
    return;
  }
  const runBytes = (await source.isHardDisk()) ? longReadBytes : blobReadBytesMax;
  const writer = await target.call((service) => service.openBlob(key, { lengthHint: length }));
  try {
    for (let offset = 0; offset < length; offset += runBytes) {
      const chunkBytes = Math.min(runBytes, length - offset);
      await wait(chunkBytes);
      const pieces = await source.call((service) => readPieces(service, key, offset, chunkBytes));
      await target.call(() => writer.append(pieces, () => giveAllBack(pieces)));
    }
    await target.call(() => writer.commit());
  } catch (error) {
    // Not awaited, because a hung device would block all other copies.
    void writer.abort();
    throw error;
  }
}

export type BlobReplicaState = 'good' | 'bad' | 'missing' | 'unknown';

/**
 * Whether a device can serve the blob: `bad` means quarantined, and `unknown` that the call failed.
 * Reads the last byte, because an index entry may have outlived its file.
 */
export async function blobReplicaState(
  peer: DeviceClient,
  { id, hash, length = 1 }: BlobKey & { readonly length?: number },
): Promise<BlobReplicaState> {
  try {
    const last = Math.max(0, length - 1);
    giveBack(await peer.call((service) => service.readBlob({ id, hash }, last, 1)));
    return 'good';
  } catch (error) {
    if (isFailure(error, 'corrupt')) return 'bad';
    return isFailure(error, 'missing') ? 'missing' : 'unknown';
  }
}
