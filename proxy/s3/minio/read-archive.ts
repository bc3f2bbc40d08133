/** Reads the entries of an uploaded tar file, which may be compressed, within limits. */
import { Readable, type Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { constants, createGunzip, createZstdDecompress } from 'node:zlib';
import { extract, type Header } from 'tar-stream';
import { extractionBytes, Failure, messageOf, needMemory } from '#common';
import type { StagedBody } from '#objects';
import { bodyBytesMax } from '../body/open-body.ts';
import { invalidRequest, S3Failure } from '../reply/s3-failure.ts';
import { notImplemented } from './extensions.ts';

export interface ArchiveEntry {
  readonly header: Header;
  /** What is not read before the next entry is skipped. */
  readonly body: AsyncIterable<Buffer>;
}

const entriesMax = 100_000;
/** 16 MiB, as in MinIO. */
const windowLogMax = 24;
const zstdWindow = { params: { [constants.ZSTD_d_windowLogMax]: windowLogMax } };

type Compression = readonly [magic: RegExp, name: string, create?: () => Transform];

/** By the first bytes, in hex. */
const compressions: readonly Compression[] = [
  [/^1f8b08/, 'gzip', () => createGunzip()],
  [/^28b52ffd/, 'Zstandard', () => createZstdDecompress(zstdWindow)],
  [/^ff060000/, 'S2'],
  [/^04224d18/, 'LZ4'],
  [/^425a683[1-9]314159/, 'bzip2'],
];

export async function* readArchive(archive: StagedBody): AsyncGenerator<ArchiveEntry> {
  const [, name, create] = await compressionOf(archive);
  // Any frame may ask for the largest window, whatever the first frame says.
  await needMemory(extractionBytes + (name === 'Zstandard' ? 2 ** windowLogMax : 0));
  const decompress = create?.();
  const source = Readable.from(archive.read(), { objectMode: false });
  const entries = extract();
  const reading =
    decompress === undefined
      ? pipeline(source, entries)
      : pipeline(source, decompress, limited, entries);
  // The failure surfaces below, where the entries are awaited.
  reading.catch(() => undefined);
  let count = 0;
  try {
    for await (const entry of entries) {
      if (++count > entriesMax)
        throw invalidRequest(`The archive has more than ${entriesMax} entries. Split it.`);
      yield { header: entry.header, body: chunksOf(entry) };
      entry.resume();
    }
    await reading;
  } catch (cause) {
    if (cause instanceof Failure) throw cause;
    const message = `The archive is not a valid tar file: ${messageOf(cause)}. Create it again.`;
    throw new S3Failure('InvalidRequest', { message, cause });
  } finally {
    source.destroy();
    decompress?.destroy();
  }
}

async function compressionOf(archive: StagedBody): Promise<Partial<Compression>> {
  for await (const chunk of archive.read()) {
    const start = chunk.toString('hex', 0, 8);
    const found = compressions.find(([magic]) => magic.test(start));
    if (found !== undefined && found[2] === undefined)
      throw notImplemented(`auto-extract of ${found[1]}`, 'Use gzip, Zstandard or no compression');
    return found ?? [];
  }
  return [];
}

async function* limited(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let bytes = 0;
  for await (const chunk of chunks) {
    bytes += chunk.length;
    if (bytes > bodyBytesMax)
      throw new S3Failure('EntityTooLarge', {
        message: 'The archive is larger than 5 GiB without compression. Split it.',
      });
    yield chunk;
  }
}

async function* chunksOf(entry: AsyncIterable<unknown>): AsyncGenerator<Buffer> {
  for await (const chunk of entry) if (Buffer.isBuffer(chunk)) yield chunk;
}
