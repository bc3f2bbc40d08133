/** Files that people write: read as the text they meant, or refused with what to change. Misread, a file would be wrong in silence. */
import * as fs from 'node:fs';
import { Failure } from '#common/failure';
import { decodeText } from '#common/text';

const bytesMax = 1024 * 1024;

export function readTypedFile(path: string): string {
  // One byte more than there may be tells what is too large, also where a file has no size.
  const bytes = readUpTo(path, bytesMax + 1);
  if (bytes.length > bytesMax) throw refuse(path, 'is larger than 1 MiB, so it is something else');
  return decodeText(bytes, path, { lineEnds: 'lf' });
}

function readUpTo(path: string, count: number): Buffer {
  const file = fs.openSync(path, 'r');
  try {
    const bytes = Buffer.alloc(count);
    let length = 0;
    for (let read = -1; read !== 0 && length < count; length += read)
      read = fs.readSync(file, bytes, length, count - length, null);
    return bytes.subarray(0, length);
  } finally {
    fs.closeSync(file);
  }
}

const refuse = (path: string, why: string): Failure =>
  new Failure('invalid', 'unreadable-text', `${path} ${why}`);
