/** A small JSON file behind one line with its format and checksum (docs/formats/positions.md). */
import { crc32 } from 'node:zlib';
import { type Disk, readWhole } from '../disk.ts';
import { isFailure, systemCodeOf } from '../failure.ts';

const fileBytesMax = 16 * 1024 ** 2;
/** A file that fails this often has a bad sector, and counts as damaged. */
const attemptsMax = 12;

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
  for (let attempt = 1; attempt <= attemptsMax; attempt++) {
    let bytes: Buffer | undefined;
    try {
      bytes = await readWhole(disk, `${file.folder}/${file.name}`, fileBytesMax);
    } catch (error) {
      if (isFailure(error, 'missing')) return undefined;
      if (systemCodeOf(error) !== 'EIO') throw error;
    }
    // A killed process may have renamed the file without syncing the directory. After a failed
    // read, the sync also shows that the disk as a whole works.
    await disk.syncDirectory(file.folder);
    if (bytes !== undefined) return decodeCheckedJson(file.format, bytes);
  }
  return undefined;
}

const headerOf = (format: string, body: string): string =>
  `${format} ${crc32(body).toString(16).padStart(8, '0')}\n`;
