/** The beginning of a file, or a picture: what can be shown of it without trusting it. */
import { reach } from '../http.ts';
import { pathOf, root } from './object-paths.ts';

export type Preview =
  | { readonly kind: 'text'; readonly text: string; readonly isWhole: boolean }
  /** An address within this page; whoever shows it gives it back. */
  | { readonly kind: 'picture'; readonly url: string }
  | { readonly kind: 'none' };

const pictures = /^image\/(png|jpeg|gif|webp|avif|bmp)$/;
const pictureBytesMax = 20 * 1024 ** 2;
const textBytesMax = 32 * 1024;

interface Shown {
  readonly container: string;
  readonly name: string;
  readonly type: string;
  readonly bytes: number;
}

export async function previewOf({ container, name, type, bytes }: Shown): Promise<Preview> {
  const path = `${root()}/${pathOf(container, name)}`;
  const kind = type.split(';')[0] ?? '';
  if (pictures.test(kind)) {
    if (bytes > pictureBytesMax) return { kind: 'none' };
    const body = await (await reach(path)).arrayBuffer();
    return { kind: 'picture', url: URL.createObjectURL(new Blob([body], { type: kind })) };
  }
  if (bytes === 0) return { kind: 'text', text: '', isWhole: true };
  const headers = { Range: `bytes=0-${textBytesMax - 1}` };
  const body = await (await reach(path, { headers })).arrayBuffer();
  try {
    // The last letter may be cut in two.
    const text = new TextDecoder('utf-8', { fatal: true }).decode(body, { stream: true });
    if (text.includes('\0')) return { kind: 'none' };
    return { kind: 'text', text, isWhole: bytes <= textBytesMax };
  } catch (error) {
    // Not text in UTF-8.
    if (error instanceof TypeError) return { kind: 'none' };
    throw error;
  }
}
