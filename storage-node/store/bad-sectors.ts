/**
 * The rows and blobs that the disk has failed to read, in a store without other replicas. They
 * count as corrupt, so that verification names them and repair replaces them. The list is kept only
 * in memory, and each record is read again after a pause: the error may pass, and this is the only
 * copy.
 */
import {
  alignedPool,
  type Clock,
  type Disk,
  type DiskFile,
  directBlockBytes,
  type Failure,
  giveBack,
  isFailure,
  joinPath,
  type Logger,
} from '#common';
import { blobUnreadable, rowCorrupt } from '../failures.ts';
import { blobKeyOf, rowKeyOf } from '../index/keys.ts';

export interface BadSectorParts {
  readonly disk: Disk;
  readonly logFolder: string;
  readonly logger: Logger;
  readonly clock: Clock;
  /** Whether other devices already have a copy of every record. It may read a file. */
  hasCopies(): boolean;
}

interface Range {
  readonly offset: number;
  readonly length: number;
}

/** A hard disk stalls for seconds at each attempt. */
const pauseMs = 60_000;
const recordsMax = 10_000;
const wholeRecord: Range = { offset: 0, length: 0 };

export class BadSectors {
  private readonly parts: BadSectorParts;
  /** By index key. */
  private readonly records = new Map<string, { readonly range: Range; dueMs: number }>();

  constructor(parts: BadSectorParts) {
    this.parts = parts;
  }

  /** Without copies, unreadable data is not quarantined, since a later read may succeed. */
  hasCopies(): boolean {
    return this.parts.hasCopies();
  }

  get names(): string[] {
    return [...this.records.keys()];
  }

  get count(): number {
    return this.records.size;
  }

  has(name: string): boolean {
    return this.records.has(name);
  }

  /** Call this when the record has been read, replaced or deleted. */
  forget(name: string): void {
    this.records.delete(name);
  }

  /** The range to read again, if the record is unreadable. Throws until the pause has passed. */
  takeRetry(name: string): Range | undefined {
    const record = this.records.get(name);
    if (record === undefined) return undefined;
    const nowMs = this.parts.clock.monotonicMs();
    if (nowMs < record.dueMs) throw unreadable(name);
    record.dueMs = nowMs + pauseMs;
    return record.range;
  }

  /** Fails as `corrupt` for a bad sector, and otherwise with the read's own error. */
  async fail(name: string, error: unknown, range = wholeRecord): Promise<never> {
    if (!isDiskError(error) || this.hasCopies()) throw error;
    await this.checkIsLocal(error);
    this.add(name, range);
    throw unreadable(name);
  }

  add(name: string, { offset, length } = wholeRecord): void {
    if (this.records.has(name) || this.records.size >= recordsMax) return;
    const dueMs = this.parts.clock.monotonicMs() + pauseMs;
    this.records.set(name, { range: { offset, length }, dueMs });
  }

  /**
   * Rethrows, unless the error is an I/O error on a disk that can still read another sector.
   * Returns a check that the disk reads that sector again. Several are tried, as any may be bad.
   */
  async checkIsLocal(error: unknown): Promise<() => Promise<boolean>> {
    const { disk, logFolder, logger } = this.parts;
    if (!isDiskError(error)) throw error;
    for (const { name } of (await disk.list(logFolder)).slice(-2).reverse())
      for (const place of ['first', 'last'] as const) {
        const readsOther = () => this.readsBlock(joinPath(logFolder, name), place);
        if (!(await readsOther())) continue;
        logger.error({ err: error }, 'the disk has a sector that cannot be read');
        return readsOther;
      }
    throw error;
  }

  private async readsBlock(path: string, place: 'first' | 'last'): Promise<boolean> {
    const block = alignedPool.take(directBlockBytes);
    let file: DiskFile | undefined;
    try {
      file = await this.parts.disk.open(path, 'read');
      const at = place === 'first' ? 0 : Math.max(0, (await file.size()) - 1);
      return (await file.read(block, at - (at % directBlockBytes), { isDirect: true })) > 0;
    } catch (error) {
      // Compaction may have removed the file.
      if (isFailure(error, 'unreachable') || isFailure(error, 'missing')) return false;
      throw error;
    } finally {
      giveBack(block);
      await file?.close();
    }
  }
}

export const isDiskError = (error: unknown): boolean =>
  isFailure(error) && error.code === 'disk-error';

const unreadable = (name: string): Failure =>
  name.startsWith('b') ? blobUnreadable(blobKeyOf(name)) : rowCorrupt(rowKeyOf(name), 'sector');
