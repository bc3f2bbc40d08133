/** A second descriptor of an open file, as for `O_DIRECT`: opened lazily, closed when idle. */
import * as fs from 'node:fs';
import { systemClock, type Timer } from '../clock.ts';
import { systemCodeOf } from '../failure.ts';

const idleMs = 10_000;

/** The last close on each file system. A close can wait for the disk, so each takes one thread. */
const closing = new Map<number, Promise<void>>();

export class ReopenedFile {
  private readonly original: { readonly fd: number };
  private readonly flags: number;
  private descriptor: number | undefined;
  /** Invariant: the descriptor stays open while in use, because its number could be reused. */
  private users = 0;
  private fileSystem = 0;
  private wasUsed = false;
  private isClosed = false;
  private timer: Timer | undefined;

  constructor(original: { readonly fd: number }, flags: number) {
    this.original = original;
    this.flags = flags;
  }

  /** Undefined when the system refuses. Otherwise `release` must follow. */
  acquire(): number | undefined {
    if (this.isClosed) return undefined;
    this.descriptor ??= this.open();
    if (this.descriptor === undefined) return undefined;
    this.users += 1;
    this.wasUsed = true;
    this.timer ??= systemClock.after(idleMs, () => this.closeIfIdle());
    return this.descriptor;
  }

  release(): void {
    this.users -= 1;
    if (this.isClosed) void this.closeIfUnused();
  }

  close(): Promise<void> {
    this.isClosed = true;
    this.timer?.cancel();
    return this.closeIfUnused();
  }

  /** Opens the same inode even after a rename, and does not wait for the disk. */
  private open(): number | undefined {
    if (process.platform !== 'linux') return undefined;
    try {
      this.fileSystem = fs.fstatSync(this.original.fd).dev;
      return fs.openSync(`/proc/self/fd/${this.original.fd}`, this.flags);
    } catch (error) {
      // The caller falls back to the original descriptor, which reports any real error.
      if (systemCodeOf(error) === undefined) throw error;
      return undefined;
    }
  }

  private closeIfIdle(): void {
    if (!this.wasUsed) void this.closeIfUnused();
    this.wasUsed = false;
    this.timer =
      this.descriptor === undefined
        ? undefined
        : systemClock.after(idleMs, () => this.closeIfIdle());
  }

  private async closeIfUnused(): Promise<void> {
    const { descriptor, fileSystem } = this;
    if (descriptor === undefined || this.users > 0) return;
    this.descriptor = undefined;
    // Linux frees the descriptor despite an error, and durable writes report their own.
    const close = () => new Promise<void>((resolve) => fs.close(descriptor, () => resolve()));
    const closed = closing.get(fileSystem)?.then(close) ?? close();
    closing.set(fileSystem, closed);
    await closed;
    if (closing.get(fileSystem) === closed) closing.delete(fileSystem);
  }
}
