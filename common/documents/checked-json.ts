/** A small JSON file behind one line with its format and checksum (docs/formats/positions.md). */
import { crc32 } from 'node:zlib';
import { type Disk, readWhole } from '../disk.ts';
import { isFailure } from '../failure.ts';

const fileBytesMax = 16 * 1024 ** 2;

export function encodeCheckedJson(format: string, value: object): Buffer {
  const body = `${JSON.stringify(value)}\n`;
  return Buffer.from(`${headerOf(format, body)}${body}`);
}

/**
 * Undefined if the file is damaged or has another format. The checksum vouches for the value's
 * type.
 */
export function decodeCheckedJson<Value>(format: string, bytes: Buffer): Value | undefined {
  const text = bytes.toString();
  const body = text.slice(text.indexOf('\n') + 1);
  return text === `${headerOf(format, body)}${body}` ? JSON.parse(body) : undefined;
}

/** Returns only what survives a power loss, or undefined if the file is missing or damaged. */
export async function findCheckedJson<Value>(
  disk: Disk,
  file: { readonly folder: string; readonly name: string; readonly format: string },
): Promise<Value | undefined> {
  try {
    const bytes = await readWhole(disk, `${file.folder}/${file.name}`, fileBytesMax);
    // A killed process may have renamed the file without syncing the directory.
    await disk.syncDirectory(file.folder);
    return decodeCheckedJson(file.format, bytes);
  } catch (error) {
    if (isFailure(error, 'missing')) return undefined;
    throw error;
  }
}

const headerOf = (format: string, body: string): string =>
  `${format} ${crc32(body).toString(16).padStart(8, '0')}\n`;
