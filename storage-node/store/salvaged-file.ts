/**
 * Reads the bad sectors of a file as zeroes, in a store that has the only copy of its data.
 * Otherwise one bad sector would keep the whole store from opening. Since the error may pass, this
 * is only for bytes that the store can do without: the index, and what a replay does not apply.
 */
import { alignedPool, directBlockBytes, giveBack } from '#common';
import type { ReadableFile } from '../index/level-files.ts';
import { type BadSectors, isDiskError } from './bad-sectors.ts';

/** More than a few sectors point to a fault that may pass, such as that of the file system. */
const badBlocksMax = 64;
/**
 * A sector is bad if it fails this often, while another sector is read after each failure. A disk
 * that fails at random, as with a loose cable, does that less than once in ten million times.
 */
const attemptsMax = 12;

export class SalvagedFile implements ReadableFile {
  readonly path: string;
  private readonly file: ReadableFile;
  private readonly badSectors: BadSectors;
  /** By offset. */
  private readonly badBlocks = new Set<number>();

  constructor(file: ReadableFile, badSectors: BadSectors) {
    this.path = file.path;
    this.file = file;
    this.badSectors = badSectors;
  }

  get hasBadBlocks(): boolean {
    return this.badBlocks.size > 0;
  }

  async read(...[target, position, how]: Parameters<ReadableFile['read']>): Promise<number> {
    let readsOther: () => Promise<boolean>;
    try {
      return await this.file.read(target, position, how);
    } catch (error) {
      if (!isDiskError(error) || this.badSectors.hasCopies()) throw error;
      readsOther = await this.badSectors.checkIsLocal(error);
    }
    const end = Math.min(position + target.length, await this.file.size());
    const block = alignedPool.take(directBlockBytes);
    try {
      for (let at = position - (position % directBlockBytes); at < end; at += directBlockBytes) {
        await this.readBlock(block, at, readsOther);
        const from = Math.max(at, position);
        target.set(block.subarray(from - at, end - at), from - position);
      }
    } finally {
      giveBack(block);
    }
    return Math.max(0, end - position);
  }

  private async readBlock(block: Buffer, offset: number, readsOther: () => Promise<boolean>) {
    for (let attempt = 1; !this.badBlocks.has(offset); attempt++)
      try {
        await this.file.read(block, offset, { isDirect: true });
        return;
      } catch (error) {
        const mayBeBad = isDiskError(error) && this.badBlocks.size < badBlocksMax;
        if (!mayBeBad || !(await readsOther())) throw error;
        if (attempt === attemptsMax) this.badBlocks.add(offset);
      }
    block.fill(0);
  }

  size(): Promise<number> {
    return this.file.size();
  }

  close(): Promise<void> {
    return this.file.close();
  }
}
