/**
 * Synced writes at the end of the log, with direct I/O where the file system allows it
 * (../DESIGN.md).
 *
 * A direct write covers whole blocks, so it repeats the acknowledged bytes of the last partial
 * block, as the page cache does. Each sector of that block holds the same acknowledged bytes before
 * and after, so no torn or lost write changes them.
 */
import { alignedPool, assert, type DiskFile, directBlockBytes, giveBack } from '#common';
import { DirectBackoff } from '../blobs/direct-backoff.ts';
import { type GroupBuffer, wholeBlocks } from './group-buffer.ts';

const synced = { isSynced: true } as const;
const zeroesBytes = 32 * 1024;

export class TailWriter {
  private readonly backoff: DirectBackoff | undefined;
  private readonly partial = Buffer.alloc(directBlockBytes);
  private partialEnd: { readonly file: DiskFile; readonly offset: number } | undefined;
  /** How the last group was written. Zero-fills use the same mode. */
  private isDirect = false;
  private filling: Promise<void> | undefined;
  private fillingFrom = 0;

  constructor(options: { readonly isDirect: boolean }) {
    this.backoff = options.isDirect ? new DirectBackoff() : undefined;
  }

  /** Pending during a zero-fill. Never rejects. */
  get filled(): Promise<void> | undefined {
    return this.filling;
  }

  /** The minimum file size after a write that ended at `end`. */
  sizeAfter(end: number): number {
    return this.isDirect ? wholeBlocks(end) : end;
  }

  async write(file: DiskFile, group: GroupBuffer, offset: number): Promise<void> {
    // A zero-fill in flight must not overwrite the group.
    if (offset + group.length > this.fillingFrom) await this.filling;
    if (this.backoff?.shouldTry() === true) {
      if (!this.isDirect) await this.filling;
      this.isDirect = true;
      const lead = this.partial.subarray(0, offset % directBlockBytes);
      if (this.partialEnd?.file !== file || this.partialEnd.offset !== offset)
        await this.readPartial(file, offset);
      const blocks = group.blocksAfter(lead);
      if ((await file.writeDirect([blocks], offset - lead.length, synced)) === blocks.length) {
        const end = lead.length + group.length;
        blocks.copy(this.partial, 0, end - (end % directBlockBytes), end);
        this.partialEnd = { file, offset: offset + group.length };
        return;
      }
      this.backoff.noteRefusal();
      await this.filling;
    }
    // Invariant: direct and buffered writes never overlap in time, since the kernel could
    // write a stale page over a direct write.
    assert(!this.isDirect || this.filling === undefined, 'no direct zero-fill is in flight');
    this.isDirect = false;
    await file.writeSynced([group.records], offset);
  }

  private async readPartial(file: DiskFile, offset: number): Promise<void> {
    const lead = this.partial.subarray(0, offset % directBlockBytes);
    this.partialEnd = undefined;
    lead.fill(0, await file.read(lead, offset - lead.length));
    this.partialEnd = { file, offset };
  }

  /** Starts a zero-fill, which allocates blocks ahead of the groups. `until` is block-aligned. */
  fill(file: DiskFile, range: { readonly from: number; readonly until: number }): void {
    this.fillingFrom = range.from;
    // A disk without space for zeroes also fails the next group, which reports it.
    this.filling = this.writeZeroes(file, range.from, range.until)
      .catch(() => {})
      .finally(() => {
        this.filling = undefined;
      });
  }

  private async writeZeroes(file: DiskFile, from: number, until: number): Promise<void> {
    const zeroes = alignedPool.take(zeroesBytes).fill(0);
    const chunks: Buffer[] = [];
    for (let at = from; at < until; at += zeroesBytes) chunks.push(zeroes.subarray(0, until - at));
    try {
      // Blocks that a refused write omits are allocated by later groups.
      if (this.isDirect) await file.writeDirect(chunks, from, synced);
      else await file.writeSynced(chunks, from);
    } finally {
      giveBack(zeroes);
    }
  }
}
