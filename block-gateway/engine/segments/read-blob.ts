/** Reads a whole blob of a volume. */
import type { Blobs } from '#quorum';
import { corruptFormat } from '../encoding.ts';

export const blobReadMax = 1024 * 1024;

export async function readBlob(blobs: Blobs, id: string, bytesMax: number): Promise<Buffer> {
  const info = await blobs.stat(id);
  if (info === undefined) throw corruptFormat('blob-missing', { id });
  if (info.length > bytesMax) throw corruptFormat('blob-too-large', { id, length: info.length });
  const pieces: Buffer[] = [];
  for (let at = 0; at < info.length; at += blobReadMax)
    pieces.push(await blobs.read(id, at, Math.min(blobReadMax, info.length - at)));
  return Buffer.concat(pieces);
}
