/** Rejects compressed and empty files, which as raw disk images would give unusable volumes. */
import { open } from 'node:fs/promises';
import { Failure } from '../failure.ts';

/** `mark` is the magic number in hexadecimal. */
const compressed = [
  { name: 'gzip', mark: '1f8b08', unpack: 'gunzip' },
  { name: 'xz', mark: 'fd377a585a00', unpack: 'unxz' },
  { name: 'zstd', mark: '28b52ffd', unpack: 'unzstd' },
  { name: 'zip', mark: '504b0304', unpack: 'unzip' },
  { name: 'bzip2', mark: '425a68', unpack: 'bunzip2' },
] as const;

/** The length of the longest magic number. */
export const magicNumberBytes = 6;

export function refuseCompressed(mark: Buffer): void {
  const found = compressed.find((one) => mark.toString('hex').startsWith(one.mark));
  if (found === undefined) return;
  const { name, unpack } = found;
  const message = `The disk image is compressed (${name}): unpack it first, with ${unpack}`;
  throw new Failure('invalid', 'disk-compressed', message);
}

/** Unreadable files and devices pass, so that the actual read reports their errors. */
export async function checkDiskFile(path: string): Promise<void> {
  const file = await open(path, 'r').catch(() => undefined);
  if (file === undefined) return;
  try {
    const stat = await file.stat();
    if (!stat.isFile()) return;
    if (stat.size === 0)
      throw new Failure(
        'invalid',
        'disk-empty',
        'The file is empty. Check the path of the disk image',
        { facts: { path } },
      );
    const { buffer, bytesRead } = await file.read(
      Buffer.alloc(magicNumberBytes),
      0,
      magicNumberBytes,
      0,
    );
    refuseCompressed(buffer.subarray(0, bytesRead));
  } finally {
    await file.close();
  }
}
