/** A log file that never fails or delays its writer: lines that cannot be written are dropped. */
import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { type Clock, systemClock } from '../clock.ts';
import { messageOf, systemCodeOf } from '../failure.ts';

export interface LogFileOptions {
  readonly path: string;
  /** At this size the file replaces `PATH.1`. */
  readonly bytesMax: number;
  readonly clock?: Clock;
  /** Called after each attempt to write, with its error if it failed. */
  onWrite(error?: unknown): void;
}

/** Characters that may wait for a slow disk. */
const waitingSizeMax = 16 * 1024 * 1024;
const checkEveryMs = 1_000;
const retryMs = 5_000;

const unflushed = new Set<LogFile>();
process.on('exit', () => {
  for (const file of unflushed) file.flushAtExit();
});

/** Other processes may append to the same file, rename it or delete its folder. */
export class LogFile {
  private readonly options: LogFileOptions;
  private readonly clock: Clock;
  private waiting: string[] = [];
  private waitingSize = 0;
  private writing: Promise<void> | undefined;
  private bytes = 0;
  private checkedMs = Number.NEGATIVE_INFINITY;
  private dropped = { lines: 0, cause: '' };
  private isRetryPending = false;

  constructor(options: LogFileOptions) {
    this.options = options;
    this.clock = options.clock ?? systemClock;
  }

  write(line: string): void {
    if (this.waitingSize > waitingSizeMax) {
      this.drop(1, 'the disk is too slow');
      return;
    }
    this.waiting.push(line);
    this.waitingSize += line.length;
    this.start();
  }

  flush(done: () => void = () => undefined): void {
    void Promise.resolve(this.writing).then(done);
  }

  /** One attempt, since a full disk must not keep the process from exiting. */
  flushAtExit(): void {
    const { path } = this.options;
    if (this.waiting.length === 0) return;
    try {
      if (!fs.existsSync(dirname(path))) fs.mkdirSync(dirname(path));
      fs.appendFileSync(path, this.waiting.join(''));
    } catch (error) {
      process.stderr.write(`cannot write ${path}: ${messageOf(error)}\n`);
    }
  }

  private start(): void {
    unflushed.add(this);
    this.writing ??= this.drain();
  }

  private async drain(): Promise<void> {
    do await this.writeBatch();
    while (this.waiting.length > 0);
    unflushed.delete(this);
    this.writing = undefined;
    if (this.dropped.lines === 0 || this.isRetryPending) return;
    this.isRetryPending = true;
    this.clock.after(retryMs, () => {
      this.isRetryPending = false;
      this.start();
    });
  }

  private async writeBatch(): Promise<void> {
    let lines: string[] | undefined;
    try {
      // The lines keep waiting meanwhile, where `flushAtExit` finds them.
      await this.prepare();
      lines = this.take();
      const noted = this.dropped.lines;
      const text = Buffer.from((noted > 0 ? this.gapLine() : '') + lines.join(''));
      await fs.promises.appendFile(this.options.path, text);
      this.bytes += text.length;
      this.dropped.lines -= noted;
      this.options.onWrite();
    } catch (error) {
      this.checkedMs = Number.NEGATIVE_INFINITY;
      this.drop((lines ?? this.take()).length, messageOf(error));
      this.options.onWrite(error);
    }
  }

  private take(): string[] {
    const lines = this.waiting;
    this.waiting = [];
    this.waitingSize = 0;
    return lines;
  }

  private drop(lines: number, cause: string): void {
    this.dropped.lines += lines;
    this.dropped.cause = cause;
  }

  /** The line starts with a line feed, because the failed write may have left half a line. */
  private gapLine(): string {
    const { lines, cause } = this.dropped;
    const time = new Date(this.clock.nowUs() / 1000).toISOString();
    const msg = `${lines} log lines were dropped: ${cause}`;
    return `\n${JSON.stringify({ level: 40, time, dropped: lines, msg })}\n`;
  }

  /** Replaces a full file, and creates a missing folder. */
  private async prepare(): Promise<void> {
    const { path, bytesMax } = this.options;
    const isFresh = this.clock.monotonicMs() - this.checkedMs < checkEveryMs;
    if (isFresh && this.bytes < bytesMax) return;
    this.checkedMs = this.clock.monotonicMs();
    const stat = await unlessCode('ENOENT', fs.promises.stat(path));
    this.bytes = stat?.size ?? 0;
    // Only the file's own folder: a data folder that was moved must not reappear.
    if (stat === undefined) await unlessCode('EEXIST', fs.promises.mkdir(dirname(path)));
    else if (stat.size >= bytesMax) {
      await unlessCode('ENOENT', fs.promises.rename(path, `${path}.1`));
      this.bytes = 0;
    }
  }
}

const unlessCode = <T>(code: string, work: Promise<T>): Promise<T | undefined> =>
  work.catch((error: unknown) => {
    if (systemCodeOf(error) === code) return undefined;
    throw error;
  });
