/** Decompresses gzip, xz and zstd images, before they are stored, hashed and inspected. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { Failure, messageOf } from '#common';
import { toolEnvironment } from '#common/system/tools';
import { type Compression, compressionBytes, compressionOf } from './formats/foreign.ts';
import { type ConverterSettings, jailed } from './qemu-img.ts';
import type { StoredContent } from './stored-content.ts';

/** A copy of a range of the content. */
export async function readRange(stored: StoredContent, offset: number, bytesMax: number) {
  const chunks: Buffer[] = [];
  const length = Math.min(bytesMax, stored.sizeBytes - offset);
  if (length > 0)
    for await (const chunk of stored.read(offset, length)) chunks.push(Buffer.from(chunk));
  return Buffer.concat(chunks);
}

export const isCompressed = async (stored: StoredContent): Promise<boolean> =>
  compressionOf(await readRange(stored, 0, compressionBytes)) !== undefined;

/** Passes other data through unchanged. The caller must limit the size of the output. */
export async function* decompressed(
  body: AsyncIterable<Uint8Array>,
  settings: ConverterSettings,
): AsyncGenerator<Buffer> {
  const source = body[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < compressionBytes) {
    const { value, done } = await source.next();
    if (done === true) break;
    head = Buffer.concat([head, value]);
  }
  const whole = async function* () {
    try {
      if (head.length > 0) yield head;
      for await (const bytes of { [Symbol.asyncIterator]: () => source })
        yield Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes);
    } finally {
      await source.return?.();
    }
  };
  const compression = compressionOf(head);
  if (compression === undefined) return yield* whole();
  const packed = Readable.from(whole(), { objectMode: false });
  try {
    yield* compression === 'gzip' ? gunzipped(packed) : throughTool(compression, packed, settings);
  } finally {
    packed.destroy();
  }
}

/** zlib ends at a zero after a member, so each run of members gets its own decompressor. */
async function* gunzipped(packed: Readable): AsyncGenerator<Buffer> {
  const chunks: AsyncIterator<Buffer, undefined> = packed[Symbol.asyncIterator]();
  const next = async () => (await chunks.next()).value;
  for (let rest = await next(); rest !== undefined;) {
    const start = rest.findIndex((byte) => byte !== 0);
    if (start >= 0 && rest[start] !== gzipFirstByte)
      return await skipTrailer(rest.length - start, next);
    rest = start < 0 ? await next() : yield* gunzipRun(rest.subarray(start), next);
  }
}

const gzipFirstByte = 0x1f;
const trailerBytesMax = 64 * 1024;

/**
 * Publishers append metadata or a signature, which gzip ignores. A longer trailer may be a damaged
 * member.
 */
async function skipTrailer(seenBytes: number, next: () => Promise<Buffer | undefined>) {
  for (let bytes = seenBytes; bytes <= trailerBytesMax;) {
    const chunk = await next();
    if (chunk === undefined) return;
    bytes += chunk.length;
  }
  throw damaged('gzip', 'other data follows its end');
}

/** Returns the unused part of the last chunk, or undefined at the end of the input. */
async function* gunzipRun(
  first: Buffer,
  next: () => Promise<Buffer | undefined>,
): AsyncGenerator<Buffer, Buffer | undefined> {
  const gunzip = createGunzip({ chunkSize: 256 * 1024 });
  const feed = async () => {
    let fedBytes = 0;
    for (let chunk: Buffer | undefined = first; chunk !== undefined; chunk = await next()) {
      await new Promise((written) => gunzip.write(chunk, written));
      fedBytes += chunk.length;
      if (gunzip.bytesWritten < fedBytes) return chunk.subarray(gunzip.bytesWritten - fedBytes);
    }
    gunzip.end();
    return undefined;
  };
  const rest = feed();
  // Report the source's error, and not the truncation that it causes.
  rest.catch((error) => gunzip.destroy(error));
  try {
    yield* gunzip.iterator({ destroyOnReturn: false });
    return await rest;
  } catch (error) {
    throw isZlib(error) ? damaged('gzip', messageOf(error)) : error;
  } finally {
    gunzip.destroy();
  }
}

/** Node.js has no xz, and its zstd accepts a truncated file. */
async function* throughTool(
  tool: Compression,
  packed: Readable,
  settings: ConverterSettings,
): AsyncGenerator<Buffer> {
  const [program = '', ...args] = await jailed(settings, [tool, '--decompress', '--stdout']);
  const child = spawn(program, args, { env: toolEnvironment, cwd: '/' });
  try {
    await once(child, 'spawn');
    const closed = once(child, 'close');
    let complaint = '';
    child.stderr.on('data', (text: Buffer) => {
      complaint = `${complaint}${text}`.slice(-300);
    });
    packed.on('error', (error) => child.stdout.destroy(error));
    // The pipe breaks if the tool gives up. Its exit status decides the result.
    packed.pipe(child.stdin).on('error', () => child.stdin.destroy());
    yield* child.stdout;
    const [status, signal] = await closed;
    if (packed.errored !== null) throw packed.errored;
    if (status === 127) {
      const reason = `The image is compressed with ${tool}, which is not installed. Install it on the cloud's machine, or unpack the image first`;
      throw new Failure('missing', 'tool-missing', reason, { facts: { reason }, worded: true });
    }
    if (status !== 0) throw damaged(tool, complaint.trim() || `it ended with ${signal ?? status}`);
  } finally {
    child.kill('SIGKILL');
  }
}

function damaged(compression: Compression, cause: string): Failure {
  const reason = `The ${compression} data cannot be unpacked: ${cause}. Download the file again`;
  return new Failure('invalid', 'image-refused', reason, { facts: { reason }, worded: true });
}

const isZlib = (error: unknown): boolean =>
  error instanceof Error && 'code' in error && String(error.code).startsWith('Z_');
