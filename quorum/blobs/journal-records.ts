/**
 * A journal on one device (docs/formats/volume-log.md). Each record is a blob that is placed by the
 * journal's ID, so repair, refill, scrub and ring changes treat it like any other blob.
 */
import type { BlobInfo, BlobKey, DeviceService } from '#wire';
import { sliceOfBlob } from '#wire/slices';

const indexDigits = 6;
const pageRecords = 4096;
/** Requests that are sent together share a message, and deletions also share a sync. */
export const recordBatchMax = 128;

/** A record's ID is the stem, its number, and the last eight digits if those name a slice. */
const stemDigitsOf = (id: string): number => (sliceOfBlob(id) === 0 ? 26 : 18);

/** Flips a bit, so that the blob that names the journal is not trimmed with the records. */
function stemOf(id: string): string {
  return (Number.parseInt(id.charAt(0), 16) ^ 8).toString(16) + id.slice(1, stemDigitsOf(id));
}

export function recordKey({ id, hash }: BlobKey, index: number): BlobKey {
  // Numbered from 1, so that a listing can start after number 0.
  const number = (index + 1).toString(16).padStart(indexDigits, '0');
  const stem = stemOf(id);
  return { hash, id: stem + number + id.slice(stem.length + indexDigits) };
}

/**
 * Counts sorted blobs, with a journal's records as one. Only a journal's records share a hash and a
 * stem.
 */
export function countJournalsOnce(blobs: Iterable<BlobKey>): number {
  let count = 0;
  let last: BlobKey | undefined;
  for (const blob of blobs) {
    if (
      last === undefined ||
      last.hash !== blob.hash ||
      !blob.id.startsWith(last.id.slice(0, stemDigitsOf(last.id)))
    )
      count += 1;
    last = blob;
  }
  return count;
}

export async function listRecords(device: DeviceService, journal: BlobKey): Promise<BlobInfo[]> {
  const stem = stemOf(journal.id);
  const records: BlobInfo[] = [];
  for (;;) {
    const after = records.at(-1) ?? recordKey(journal, -1);
    const page = await device.listBlobs({ after, until: journal.hash + 1, limit: pageRecords });
    const own = page.filter(({ id }) => id.startsWith(stem));
    records.push(...own);
    if (own.length < pageRecords) return records;
  }
}

/** Fails on a device that is being refilled, which serves listings but rejects this `statBlob`. */
export async function listAllRecords(device: DeviceService, journal: BlobKey): Promise<BlobInfo[]> {
  await device.statBlob(recordKey(journal, -1));
  return await listRecords(device, journal);
}
