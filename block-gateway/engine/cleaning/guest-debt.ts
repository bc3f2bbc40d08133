/**
 * The part of the cleaner's backlog that the guest's own writes have caused. A trim, a released pin
 * or an open can raise the backlog at once, but takes no space, and must not slow the guest.
 */
import type { Writer } from '../writer.ts';
import type { Census } from './census.ts';

export class GuestDebt {
  private readonly writer: Pick<Writer, 'writtenBytes' | 'trimmedBytes'>;
  private last: { readonly overwrittenBytes: number; readonly writtenBytes: number } | undefined;
  private excessBytes = 0;
  private overdueBytes = 0;

  constructor(writer: GuestDebt['writer']) {
    this.writer = writer;
  }

  get bytes(): number {
    return this.excessBytes + this.overdueBytes;
  }

  /**
   * Called for each new census. The backlog is excess dead data, and what waits for a checkpoint.
   */
  note(census: Census, backlog: { excessBytes: number; overdueBytes: number }): void {
    const { writtenBytes, trimmedBytes } = this.writer;
    const overwrittenBytes = census.exclusive.deadBytes + census.shared.deadBytes - trimmedBytes;
    const now = { overwrittenBytes, writtenBytes };
    const last = this.last ?? now;
    const grown = this.excessBytes + overwrittenBytes - last.overwrittenBytes;
    const written = this.overdueBytes + writtenBytes - last.writtenBytes;
    this.excessBytes = Math.max(0, Math.min(grown, backlog.excessBytes));
    this.overdueBytes = Math.min(written, backlog.overdueBytes);
    this.last = now;
  }
}
