/** Reads the meta or body of a row from the log without blocking: at once if the page cache has it, otherwise through a thread. */
import type { Gate } from '#common';
import type { Log, LogFile, LogPosition } from '../../log/log.ts';

export class RowReader {
  private readonly log: Log;
  private readonly gate: Gate;

  /** `gate` bounds what is asked of the disk at once. */
  constructor(log: Log, gate: Gate) {
    this.log = log;
    this.gate = gate;
  }

  /** Whether all of `target` was filled. */
  fill(target: Buffer, { file, offset }: LogPosition): boolean | Promise<boolean> {
    const cached = this.log.find(file)?.file.readCached(target, offset);
    if (cached === target.length) return true;
    // Pinned before any wait, so that compaction does not close it.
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
