/** Reads small text files that people write, and refuses those that could be misread. */

import { Failure, systemCodeOf } from '../failure.ts';
import { decodeText } from '../text.ts';
import { type Files, systemFiles } from './files.ts';

const mib = 1024 * 1024;

/** With line feeds as line ends. */
export const readOperatorFile = (path: string, files = systemFiles, bytesMax = mib): string =>
  decodeText(readSmallFile(path, files, bytesMax), path, { lineEnds: 'lf' });

export function readSmallFile(path: string, files = systemFiles, bytesMax = mib): Buffer {
  let bytes: Buffer;
  try {
    // One extra byte detects an oversized file, even one without a size such as a pipe.
    bytes = readUpTo(files, path, bytesMax + 1);
  } catch (error) {
    throw unreadableFile(path, error);
  }
  if (bytes.length > bytesMax) throw tooLarge(path, bytesMax);
  return bytes;
}

/** For standard input, which may be a socket and so has no path. */
export async function readSmallInput(
  input: AsyncIterable<Buffer>,
  name: string,
  bytesMax = mib,
): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of input) {
    length += chunk.length;
    if (length > bytesMax) throw tooLarge(name, bytesMax);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

const tooLarge = (name: string, bytesMax: number) =>
  new Failure(
    'invalid',
    'unreadable-text',
    `${name} is larger than ${bytesMax / mib} MiB, the limit. Check that it is the right file`,
  );

/** Names the file and the cause of a system's error. Other errors stay as they are. */
export function unreadableFile(path: string, error: unknown): unknown {
  const code = systemCodeOf(error);
  if (code === undefined) return error;
  const message = `${path} ${causes[code] ?? `cannot be read (${code})`}`;
  const kind = code === 'ENOENT' ? 'missing' : 'invalid';
  return new Failure(kind, 'file-unreadable', message, { cause: error });
}

const causes: Readonly<Record<string, string>> = {
  ENOENT: 'does not exist',
  EISDIR: 'is a folder, not a file',
  EACCES: 'cannot be read: permission denied',
};

function readUpTo(files: Files, path: string, count: number): Buffer {
  const file = files.openSync(path, 'r');
  try {
    const bytes = Buffer.alloc(count);
    let length = 0;
    for (let read = -1; read !== 0 && length < count; length += read)
      read = files.readSync(file, bytes, length, count - length, null);
    return bytes.subarray(0, length);
  } finally {
    files.closeSync(file);
  }
}
