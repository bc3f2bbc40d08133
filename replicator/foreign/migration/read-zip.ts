/** Reads the small ZIP archive in which MinIO exports its IAM. */
import { ZipBuffer } from 'node:zlib';

const unpackedBytesMax = 256 * 2 ** 20;

/** The content of each file by its name. Throws for anything else than a whole archive. */
export function readZip(archive: Buffer): ReadonlyMap<string, Buffer> {
  const files = new Map<string, Buffer>();
  let roomBytes = unpackedBytesMax;
  for (const [name, entry] of new ZipBuffer(archive)) {
    const content = entry.contentSync({ maxSize: roomBytes });
    roomBytes -= content.length;
    files.set(name, content);
  }
  return files;
}
