/**
 * Reads the disk in a file or object, for a volume that is made without an image. It uses the
 * service's inspector and converter, but not its database.
 *
 *  1. The first and last bytes decide whether the source is raw, and can be used as it is.
 *  2. Any other source is unpacked into a scratch file, so that it cannot change after its
 *     inspection.
 *  3. That file is inspected, and then converted.
 */
import { createReadStream } from 'node:fs';
import { join } from 'node:path';
import { Failure } from '#common';
import { watchDiskFile } from '#common/system/disk-file';
import type { SparseBytes } from '#common/system/sparse';
import { decompressed, isCompressed, readRange } from './decompress.ts';
import { foreignFormatOf } from './formats/foreign.ts';
import { notADisk } from './formats/inspection.ts';
import { formatsOf, headBytes, inspect } from './formats/inspector.ts';
import { diskInside } from './formats/ova-disk.ts';
import { refuseTruncatedDisk } from './formats/raw-end.ts';
import { isVhdFooter } from './formats/vhd.ts';
import { type ConverterSettings, convertFile, qemuFormats, writeFile } from './qemu-img.ts';
import type { ScratchJob, ScratchSpace } from './scratch-space.ts';
import type { StoredContent } from './stored-content.ts';

export { ScratchSpace } from './scratch-space.ts';

export interface RawDisk {
  readonly sizeBytes: number;
  readonly bytes: SparseBytes;
}

export interface DiskImport {
  /** Names the scratch folder. */
  readonly id: string;
  readonly scratch: ScratchSpace;
  /** `convertBytesMax` limits both the unpacked file and its disk. */
  readonly settings: ConverterSettings;
}

/**
 * `raw`, or a name for messages. A guest uses an ISO or LUKS file as it is, so such files count as
 * raw. Fails `invalid` for a raw disk that is truncated.
 */
export async function detectFormat(content: StoredContent): Promise<string> {
  const head = await readRange(content, 0, headBytes);
  const [format] = formatsOf(head).filter((one) => one !== 'iso' && one !== 'luks');
  const footer = await readRange(content, Math.max(content.sizeBytes - 512, 0), 512);
  const name = format ?? foreignFormatOf(head) ?? (isVhdFooter(footer) ? 'vhd' : 'raw');
  if (name === 'raw') refuseTruncatedDisk(head, content.sizeBytes);
  return name;
}

/** An operator's file. Each read fails before its last piece if a guest has written meanwhile. */
export function sourceFileContent(path: string, sizeBytes: number): StoredContent {
  const checkUnchanged = watchDiskFile(path);
  return {
    sizeBytes,
    async *read(start, length) {
      let left = length;
      for await (const piece of fileContent(path, sizeBytes).read(start, length)) {
        left -= piece.length;
        if (left === 0) checkUnchanged();
        yield piece;
      }
    },
  };
}

export function fileContent(path: string, sizeBytes: number): StoredContent {
  return {
    sizeBytes,
    async *read(start, length) {
      if (length === 0) return;
      const stream = createReadStream(path, { start, end: start + length - 1, highWaterMark });
      yield* stream;
      if (stream.bytesRead === length) return;
      const message = `The file ${path} became shorter while it was read. Try again`;
      throw new Failure('conflict', 'source-changed', message);
    },
  };
}

const highWaterMark = 1 << 20;

/** For content that is not raw. */
export async function withRawDisk<T>(
  content: StoredContent,
  { id, scratch, settings }: DiskImport,
  use: (disk: RawDisk) => Promise<T>,
): Promise<T> {
  if (!(await isCompressed(content))) await refuseForeign(content);
  return await scratch.within(`${id}.image`, undefined, async (job) => {
    const bytes = decompressed(content.read(0, content.sizeBytes), settings);
    return await use(await rawDiskOf(bytes, { ...job, settings }));
  });
}

async function refuseForeign(content: StoredContent): Promise<void> {
  const head = await readRange(content, 0, headBytes);
  const foreign = formatsOf(head).length === 0 ? foreignFormatOf(head) : undefined;
  if (foreign !== undefined) throw notADisk(foreign);
}

async function rawDiskOf(
  bytes: SparseBytes,
  { folder, signal, settings }: ScratchJob & Pick<DiskImport, 'settings'>,
): Promise<RawDisk> {
  const store = async (name: string, from: SparseBytes) => {
    const path = join(folder, name);
    const size = await writeFile(path, { bytes: from, signal }, settings.convertBytesMax);
    return { path, ...fileContent(path, size) };
  };
  let file = await store('source', bytes);
  if ((await detectFormat(file)) === 'raw')
    return { sizeBytes: file.sizeBytes, bytes: file.read(0, file.sizeBytes) };
  const limits = { virtualBytesMax: settings.convertBytesMax, isUndeclared: true };
  let { format, virtualBytes: sizeBytes } = await inspect(file.read(0, file.sizeBytes), limits);
  if (format === 'ova') {
    const member = await diskInside(file, limits);
    file = await store('member', file.read(member.offset, member.bytes));
    ({ format, sizeBytes } = member);
  }
  if (format === 'raw' || format === 'iso') return { sizeBytes, bytes: file.read(0, sizeBytes) };
  const tool = qemuFormats[format];
  if (tool === undefined) throw notADisk(format);
  const diskBytes = Math.ceil(sizeBytes / 512) * 512;
  const conversion = { source: file.path, format: tool, diskBytes, signal };
  return { sizeBytes: diskBytes, bytes: await convertFile(conversion, settings) };
}
