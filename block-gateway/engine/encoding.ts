/** Integers, checksums and IDs in the stored formats. All integers are little-endian. */
import { crc32c, Failure } from '#common';

const zeroWord = Buffer.alloc(4);

export function writeU64(target: Buffer, value: number, at: number): void {
  target.writeUInt32LE(value % 2 ** 32, at);
  target.writeUInt32LE(Math.floor(value / 2 ** 32), at + 4);
}

/** A number below 2^53; anything above is `corrupt`. */
export function readU64(source: Buffer, at: number): number {
  const value = source.readUInt32LE(at) + source.readUInt32LE(at + 4) * 2 ** 32;
  if (value > Number.MAX_SAFE_INTEGER) throw corruptFormat('number-too-large', { at });
  return value;
}

/** CRC32C of `header`, its field at `crcAt` taken as zero. */
export function headerCrc(header: Buffer, crcAt: number): number {
  const before = crc32c(header.subarray(0, crcAt));
  return crc32c(header.subarray(crcAt + 4), crc32c(zeroWord, before));
}

export { crc32c };

export function volumeIdBytes(volumeId: string): Buffer {
  return Buffer.from(volumeId.replaceAll('-', ''), 'hex');
}

export function volumeIdText(bytes: Buffer): string {
  return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5');
}

/**
 * The version is read before the checksum, so the version may be damaged, and another replica is
 * tried.
 */
export function unknownVersion(
  what: string,
  version: number,
  code = 'volume-data-corrupt',
): Failure {
  const message = `The volume's ${what} has format version ${version}, which no release up to this one has written. Start the newer release that wrote it. If there is none, check \`pileus status\`, or restore a backup`;
  return new Failure('corrupt', code, message, { facts: { reason: `${what}-version` } });
}

export function corruptFormat(
  reason: string,
  fields: Readonly<Record<string, string | number>> = {},
): Failure {
  const message = "The volume's stored data is corrupt. Check `pileus status`, or restore a backup";
  return new Failure('corrupt', 'volume-data-corrupt', message, { facts: { reason, ...fields } });
}
