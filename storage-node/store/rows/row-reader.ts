/** Non-blocking log reads: synchronous from the page cache, or else through the thread pool. */
import type { Gate } from '#common';
import type { Log, LogFile, LogPosition } from '../../log/log.ts';

export class RowReader {
  private readonly log: Log;
  private readonly gate: Gate;

  constructor(log: Log, gate: Gate) {
    this.log = log;
    this.gate = gate;
  }

  /** Whether all of `target` was filled. */
  fill(target: Buffer, { file, offset }: LogPosition): boolean | Promise<boolean> {
    const cached = this.log.find(file)?.file.readCached(target, offset);
    if (cached === target.length) return true;
    // Pinned before any await, so that compaction does not close the file.
    const pinned = this.log.pin(file);
    return pinned !== undefined && this.fillFromDisk(target, pinned, offset);
  }

  private async fillFromDisk(target: Buffer, pinned: LogFile, offset: number): Promise<boolean> {
    try {
      return (await this.gate.within(() => pinned.file.read(target, offset))) === target.length;
    } finally {
      await this.log.unpin(pinned);
    }
  }
}
