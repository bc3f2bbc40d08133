/** Object previews. Objects are untrusted, so they become text or blobs that cannot run scripts. */

import { fetchChecked } from '../http.ts';
import type { ObjectEntry } from './listing.ts';
import { s3Path } from './requests.ts';

export type Preview = { readonly text: string; readonly isWhole: boolean } | Blob | null;

const mediaTypes =
  /^(image\/(png|jpeg|gif|webp|avif|bmp)|video\/(mp4|webm|ogg)|audio\/(mpeg|ogg|wav|flac|mp4)|application\/pdf)$/;

const mediaBytesMax = 64 * 1024 ** 2;
const textBytesMax = 32 * 1024;

export async function previewOf(
  bucket: string,
  { key, type: contentType, bytes }: ObjectEntry,
): Promise<Preview> {
  const path = s3Path(bucket, key);
  const type = contentType.split(';')[0] ?? '';
  if (mediaTypes.test(type))
    return bytes > mediaBytesMax
      ? null
      : new Blob([await (await fetchChecked(path, { mayBeRefused: true })).blob()], { type });
  if (bytes === 0) return null;
  const body = await (
    await fetchChecked(path, {
      headers: { Range: `bytes=0-${textBytesMax - 1}` },
      mayBeRefused: true,
    })
  ).arrayBuffer();
  // Streaming tolerates a last character that the range cut in two.
  const text = new TextDecoder().decode(body, { stream: true });
  return /[\0\ufffd]/.test(text) ? null : { text, isWhole: bytes <= textBytesMax };
}
