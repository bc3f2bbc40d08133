/** Finds a lost blob before the first byte of a response, after which no error can be sent. */

import { giveBack, inParallel } from '#common';
import { type Blobs, codeOfId } from '#quorum';
import { type BodyBlob, storedLengthOf } from '../rows/blob-entries.ts';

/** A client may read only the start of a long range, so its rest is not probed. */
const probedMax = 256;
const probesAtOnce = 16;
const stripeBytes = 1024 * 1024;

/** Reads a byte of each blob of the range but the first, which the caller is about to read. */
export async function probeLaterBlobs(
  store: Pick<Blobs, 'stream'>,
  blobs: readonly BodyBlob[],
  range: { readonly offset: number; readonly length: number },
): Promise<void> {
  const later: BodyBlob[] = [];
  let start = 0;
  for (const blob of blobs) {
    if (start >= range.offset + range.length || later.length === probedMax) break;
    if (start > range.offset && blob.length > 0) later.push(blob);
    start += blob.length;
  }
  await probeBlobs(store, later);
}

/** Fails if one of the blobs is lost. */
export async function probeBlobs(
  store: Pick<Blobs, 'stream'>,
  blobs: readonly BodyBlob[],
): Promise<void> {
  await inParallel(blobs, probesAtOnce, (blob) => {
    const [id, length] = [blob.id, storedLengthOf(blob)];
    return Promise.all(
      probedOffsets(id, length).map(async (offset) => {
        for await (const piece of store.stream(id, offset, 1, length)) giveBack(piece);
      }),
    );
  });
}

/** One offset in each data fragment, or the last byte, which a corrupt replica always refuses. */
function probedOffsets(id: string, length: number): number[] {
  const k = codeOfId(id)?.k;
  if (k === undefined) return [Math.max(0, length - 1)];
  const runBytes = Math.min(length, stripeBytes) / k;
  return Array.from({ length: k }, (_, index) => Math.floor((index + 0.5) * runBytes));
}
