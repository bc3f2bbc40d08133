/** Files of text lines in checksummed blocks, for background work (docs/formats/line-file.md). */
import { basename } from 'node:path';
import { crc32c } from '../crc/crc.ts';
import type { Disk } from '../disk.ts';
import { Failure } from '../failure.ts';

/** A directory that one job has to itself. The job creates it. */
export interface WorkFolder {
  readonly disk: Disk;
  readonly path: string;
}

const magic = Buffer.from('PLLF');
const version = 1;
const fileHeaderBytes = 8;
const blockHeaderBytes = 8;
const blockBytesMax = 64 * 1024 * 1024;

/** Encodes the blocks of one file, in order. */
export class LineEncoder {
  /** Covers the file's name and all blocks so far. */
  checksum: number;
  bytes = 0;

  constructor(path: string) {
    this.checksum = crc32c(basename(path));
  }

  /** Takes at least one line. No line may contain a line feed. */
  block(lines: readonly string[]): Buffer {
    const text = lines.join('\n');
    const at = this.bytes === 0 ? fileHeaderBytes : 0;
    const length = Buffer.byteLength(text);
    const block = Buffer.allocUnsafe(at + blockHeaderBytes + length);
    if (at > 0) block.writeUInt32LE(version, magic.copy(block));
    block.write(text, at + blockHeaderBytes);
    this.checksum = crc32c(block.subarray(at + blockHeaderBytes), this.checksum);
    block.writeUInt32LE(length, at);
    block.writeUInt32LE(this.checksum, at + 4);
    this.bytes += block.length;
    return block;
  }
}

/**
 * Yields the lines of each block, and throws `corrupt` at the first block that is damaged or torn.
 * With `checksum`, the file must end as its encoder did. No descriptor stays open between blocks.
 */
export async function* readLineFile(
  disk: Disk,
  path: string,
  checksum?: number,
): AsyncGenerator<string[], void> {
  let sum = crc32c(basename(path));
  const start = await readAt(disk, path, { at: 0, bytes: fileHeaderBytes + blockHeaderBytes });
  if (start.length > 0) checkHeader(start, path);
  let header = start.subarray(fileHeaderBytes);
  for (let at = start.length; header.length > 0;) {
    if (header.length < blockHeaderBytes) throw corruptLineFile(path);
    const length = header.readUInt32LE(0);
    if (length > blockBytesMax) throw corruptLineFile(path);
    const read = await readAt(disk, path, { at, bytes: length + blockHeaderBytes });
    sum = crc32c(read.subarray(0, length), sum);
    if (read.length < length || sum !== header.readUInt32LE(4)) throw corruptLineFile(path);
    at += read.length;
    header = Buffer.from(read.subarray(length));
    yield read.toString('utf8', 0, length).split('\n');
  }
  if (checksum !== undefined && sum !== checksum) throw corruptLineFile(path);
}

export function corruptLineFile(path: string): Failure {
  const message = 'A work file is damaged and was discarded. If this recurs, check its disk';
  return new Failure('corrupt', 'line-file-corrupt', message, { facts: { path } });
}

function checkHeader(start: Buffer, path: string): void {
  if (start.length < fileHeaderBytes || !start.subarray(0, magic.length).equals(magic))
    throw corruptLineFile(path);
  const fileVersion = start.readUInt32LE(magic.length);
  if (fileVersion === version) return;
  const message = 'A work file has an unknown version and was discarded. Upgrade this node';
  throw new Failure('corrupt', 'line-file-version', message, {
    facts: { path, version: fileVersion },
  });
}

async function readAt(
  disk: Disk,
  path: string,
  { at, bytes }: { readonly at: number; readonly bytes: number },
): Promise<Buffer> {
  const file = await disk.open(path, 'read');
  try {
    const target = Buffer.allocUnsafe(bytes);
    return target.subarray(0, await file.read(target, at));
  } finally {
    await file.close();
  }
}
