/** Reads the small ZIP archive in which MinIO exports its IAM. */
import { crc32, inflateRawSync } from 'node:zlib';

const unpackedBytesMax = 256 * 2 ** 20;
const [stored, entryBytes, headerBytes] = [0, 46, 30];

/** The content of each file by its name. Throws for anything else than a whole archive. */
export function readZip(archive: Buffer): ReadonlyMap<string, Buffer> {
  const end = archive.lastIndexOf('PK\x05\x06', undefined, 'latin1');
  if (end < 0) throw new Error('The archive has no directory');
  const files = new Map<string, Buffer>();
  let [entry, roomBytes] = [archive.readUInt32LE(end + 16), unpackedBytesMax];
  for (let left = archive.readUInt16LE(end + 10); left > 0; left--) {
    const short = (at: number) => archive.readUInt16LE(at);
    const header = archive.readUInt32LE(entry + 42);
    const start = header + headerBytes + short(header + 26) + short(header + 28);
    const packed = archive.subarray(start, start + archive.readUInt32LE(entry + 20));
    const content =
      short(entry + 10) === stored
        ? packed
        : inflateRawSync(packed, { maxOutputLength: roomBytes });
    roomBytes -= content.length;
    const nameEnd = entry + entryBytes + short(entry + 28);
    const name = archive.toString('utf8', entry + entryBytes, nameEnd);
    if (crc32(content) !== archive.readUInt32LE(entry + 16))
      throw new Error(`The checksum of ${name} in the archive is wrong`);
    files.set(name, content);
    entry = nameEnd + short(entry + 30) + short(entry + 32);
  }
  return files;
}
