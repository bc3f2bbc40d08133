/** Verifies LevelDB's files. The binding does not, and would report a corrupt key as missing. */
import { crc32c, type Disk, type DiskFile, Failure, isFailure, joinPath } from '#common';
import type { FilesChecked } from './index-store.ts';
import { type BlockHandle, handlesIn, readFooter, tableFooterBytes } from './level-table.ts';

const manifestBlockBytes = 32 * 1024;
const manifestBytesMax = 256 * 1024 * 1024;
const recordHeadBytes = 7;
const trailerBytes = 5;
const readBytes = 1024 * 1024;

export type ReadableFile = Pick<DiskFile, 'path' | 'read' | 'size' | 'close'>;

/** Lets the caller decide what a failed read of the file returns. */
export type WrapFile = (file: DiskFile) => ReadableFile;

export class LevelFiles {
  private readonly disk: Disk;
  private readonly folder: string;
  private readonly wrap: WrapFile;
  /** Tables that had no footer at the last check, with their sizes then. */
  private unfinished = new Map<string, number>();

  constructor(disk: Disk, folder: string, wrap: WrapFile = (file) => file) {
    this.disk = disk;
    this.wrap = wrap;
    this.folder = folder;
  }

  /** Throws `corrupt` for a damaged manifest, whose unreadable end LevelDB would ignore. */
  async checkManifest(): Promise<void> {
    const { disk, folder } = this;
    const current = joinPath(folder, 'CURRENT');
    if (!(await disk.exists(current))) return;
    const name = (await this.readWhole(current, 1024)).toString('latin1');
    const path = joinPath(folder, name.trimEnd());
    if (!/^MANIFEST-\d+\n$/.test(name) || !(await disk.exists(path))) throw damaged(current);
    checkRecords(await this.readWhole(path, manifestBytesMax), path);
  }

  private async readWhole(path: string, bytesMax: number): Promise<Buffer> {
    const file = this.wrap(await this.disk.open(path, 'read'));
    try {
      const size = await file.size();
      if (size > bytesMax) refuse(file);
      const whole = Buffer.alloc(size);
      return whole.subarray(0, await file.read(whole, 0));
    } finally {
      await file.close();
    }
  }

  /** The names of LevelDB's write-ahead logs, whose entries are not in any table yet. */
  async logs(): Promise<string[]> {
    const entries = await this.disk.list(this.folder);
    const logs = entries.filter(({ name, isDirectory }) => !isDirectory && /^\d+\.log$/.test(name));
    return logs.map(({ name }) => name);
  }

  async checkSome(numbers: readonly number[]): Promise<void> {
    for (const number of numbers) {
      const path = joinPath(this.folder, `${String(number).padStart(6, '0')}.ldb`);
      if ((await this.checkTable(path)) !== undefined) throw damaged(path);
    }
  }

  /** Verifies all tables, one per step. Throws `corrupt` at the first damaged one. */
  async *checkTables(): AsyncGenerator<FilesChecked> {
    const before = this.unfinished;
    this.unfinished = new Map();
    const entries = await this.disk.list(this.folder);
    const tables = entries.filter(({ name }) => /\.(ldb|sst)$/.test(name));
    for (const [at, { name }] of tables.entries()) {
      const path = joinPath(this.folder, name);
      const sizeWithoutEnd = await this.checkTable(path);
      if (sizeWithoutEnd !== undefined) {
        // A table that is being written grows. A table that does not grow has lost its footer.
        if (before.get(name) === sizeWithoutEnd) throw damaged(path);
        this.unfinished.set(name, sizeWithoutEnd);
      }
      yield { done: at + 1, total: tables.length };
    }
  }

  /** Returns the file's size if it has no footer. */
  private async checkTable(path: string): Promise<number | undefined> {
    let file: ReadableFile;
    try {
      file = this.wrap(await this.disk.open(path, 'read'));
    } catch (error) {
      // LevelDB has compacted the table meanwhile.
      if (isFailure(error, 'missing')) return undefined;
      throw error;
    }
    try {
      const size = await file.size();
      const end = Buffer.alloc(tableFooterBytes);
      await file.read(end, Math.max(0, size - tableFooterBytes));
      const footer = readFooter(end);
      if (footer === undefined) return size;
      await checkBlocks(file, footer, size);
      return undefined;
    } finally {
      await file.close();
    }
  }
}

function damaged(path: string): Failure {
  const message = 'A file of the device index is damaged. The index will be rebuilt';
  return new Failure('corrupt', 'index-corrupt', message, { facts: { path } });
}

/** LevelDB masks its CRCs, because a CRC over data that contains CRCs is weak. */
function isSummed(bytes: Buffer, masked: number): boolean {
  const sum = (masked - 0xa282ead8) >>> 0;
  return crc32c(bytes) === ((sum >>> 17) | (sum << 15)) >>> 0;
}

function checkRecords(bytes: Buffer, path: string): void {
  for (let at = 0; at < bytes.length;) {
    const left = manifestBlockBytes - (at % manifestBlockBytes);
    if (left < recordHeadBytes) {
      at += left;
      continue;
    }
    if (at + recordHeadBytes > bytes.length) throw damaged(path);
    const end = at + recordHeadBytes + bytes.readUInt16LE(at + 4);
    if (end > bytes.length || !isSummed(bytes.subarray(at + 6, end), bytes.readUInt32LE(at)))
      throw damaged(path);
    at = end;
  }
}

async function checkBlocks(
  file: ReadableFile,
  footer: readonly BlockHandle[],
  size: number,
): Promise<void> {
  const handles = [...footer];
  for (const handle of footer) {
    const packed = await readBlock(file, handle, size);
    handles.push(...(handlesIn(packed) ?? refuse(file)));
  }
  handles.sort((a, b) => a.offset - b.offset);
  let window = Buffer.alloc(0);
  let windowAt = 0;
  for (const handle of handles) {
    const end = handle.offset + handle.length + trailerBytes;
    if (end > size) refuse(file);
    if (end > windowAt + window.length) {
      windowAt = handle.offset;
      window = Buffer.allocUnsafe(Math.min(Math.max(readBytes, end - windowAt), size - windowAt));
      if ((await file.read(window, windowAt)) < window.length) refuse(file);
    }
    checkBlock(window.subarray(handle.offset - windowAt, end - windowAt), file);
  }
}

async function readBlock(file: ReadableFile, handle: BlockHandle, size: number): Promise<Buffer> {
  const length = handle.length + trailerBytes;
  if (handle.offset + length > size) refuse(file);
  const block = Buffer.allocUnsafe(length);
  if ((await file.read(block, handle.offset)) < length) refuse(file);
  checkBlock(block, file);
  return block.subarray(0, handle.length + 1);
}

function checkBlock(block: Buffer, file: ReadableFile): void {
  const sumAt = block.length - 4;
  if (!isSummed(block.subarray(0, sumAt), block.readUInt32LE(sumAt))) refuse(file);
}

function refuse(file: ReadableFile): never {
  throw damaged(file.path);
}
