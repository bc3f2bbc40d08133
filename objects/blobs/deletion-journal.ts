/**
 * The files of one worker's deletion queue (docs/formats/deletion-queue.md).
 *
 * 1. An entry that waits in memory is also appended to a file, which is removed when all its
 *    entries are done.
 * 2. An entry that does not fit in memory goes to a backlog file only, which is read when its last
 *    entry is due.
 * 3. At a start, the files of earlier processes become backlog. An entry may therefore be handled
 *    twice.
 * 4. A file that fails keeps its lines in memory and retries. Handled files are removed
 *    meanwhile, since it may need their space.
 *
 * Entries are written at once, so they survive `kill -9`, and are synced within `sealMs`.
 */
import { join } from 'node:path';
import {
  type Clock,
  isFailure,
  type Logger,
  reportFailure,
  reportSuccess,
  type Timer,
  type WorkObservers,
} from '#common';
import { readLineFile, type WorkFolder } from '#common/work/line-file';
import { DeletionFile } from './deletion-file.ts';

export interface JournalParts {
  readonly folder: WorkFolder;
  readonly clock: Clock;
  readonly log: Logger;
  readonly observers: WorkObservers;
  readonly worker: number;
  /** Hex digits that differ with every start of a worker. The first digits identify the process. */
  readonly startId: string;
  /** The delay for entries of earlier processes, counted from this worker's start. It may grow. */
  readonly recoveryDelayMs: () => number;
  /** Never rejects. */
  readonly handle: (line: string, isRecovered: boolean) => Promise<void>;
  /** Called when `backlogLength` falls. */
  readonly onBacklog: () => void;
}

interface Backlog {
  readonly path: string;
  /** Undefined for a file of an earlier process. */
  readonly written?: { readonly file: DeletionFile; readonly dueMs: number };
}

interface Open {
  readonly file: DeletionFile;
  dueMs: number;
  timer?: Timer;
}

type Kind = 'memory' | 'backlog';

export const processDigits = 8;
const sealMs = 5000;
const fileLinesMax = 1000;
const fileSizeMax = 1024 ** 2;
/** The limit for all files of this process: about five million entries. */
const sizeMax = 1024 ** 3;
const filesMax = 50_000;
/** Reached only if the disk hangs, fails or stays full. */
const unwrittenSizeMax = 64 * 1024 ** 2;
/** Higher than for entries in memory, because a backlog means that their handling falls behind. */
const atOnceMax = 64;
const work = { name: 'deletion queue' };

export class DeletionJournal {
  private readonly parts: JournalParts;
  private readonly open = new Map<Kind, Open>();
  private readonly files = new Set<DeletionFile>();
  /** The files that still keep their lines in memory. */
  private readonly unsynced = new Set<DeletionFile>();
  private removing: Promise<unknown> = Promise.resolve();
  private readonly closing = new AbortController();
  private readonly startedMs: number;
  private backlog: Backlog[] = [];
  private draining: Promise<void> | undefined;
  private serial = 0;
  private sealedSize = 0;
  private unwrittenSize = 0;
  private isClosed = false;
  /** Entries in backlog files. A file of an earlier process counts as one. */
  backlogLength = 0;

  constructor(parts: JournalParts) {
    this.parts = parts;
    this.startedMs = parts.clock.monotonicMs();
    // Opened in advance, so that the write of an entry starts before its request is answered.
    this.openFile('memory');
    this.draining = this.recover().then(() => this.drain());
  }

  /** Journals an entry that is also in memory. The returned function marks the entry as done. */
  record(line: string): () => void {
    const file = this.append('memory', line, 0);
    return () => {
      if (file === undefined) return;
      file.pending -= 1;
      if (file.isSealed && file.pending === 0) this.remove(file);
    };
  }

  /** Journals an entry that is only on disk. False if the journal is full. */
  defer(line: string, delayMs: number): boolean {
    const isTaken = this.append('backlog', line, delayMs) !== undefined;
    if (isTaken) this.backlogLength += 1;
    return isTaken;
  }

  /** Stops handling the backlog. */
  async stop(): Promise<void> {
    this.closing.abort();
    await this.draining;
  }

  /** Must follow `stop`. */
  async close(): Promise<void> {
    this.isClosed = true;
    for (const kind of [...this.open.keys()]) this.seal(kind);
    for (const file of this.unsynced) file.flush();
    await this.writesSettled();
    await this.removing;
    await Promise.all([...this.files].map((file) => file.settled));
  }

  private append(kind: Kind, line: string, delayMs: number): DeletionFile | undefined {
    const { clock } = this.parts;
    const isFull =
      this.sealedSize >= sizeMax ||
      this.files.size >= filesMax ||
      this.unwrittenSize >= unwrittenSizeMax;
    if (this.isClosed || isFull) return undefined;
    const open = this.open.get(kind) ?? this.openFile(kind);
    const { file } = open;
    open.timer ??= clock.after(sealMs, () => this.seal(kind));
    open.dueMs = Math.max(open.dueMs, clock.monotonicMs() + delayMs);
    file.append(line);
    if (file.lines >= fileLinesMax || file.size >= fileSizeMax) this.seal(kind);
    return file;
  }

  private openFile(kind: Kind): Open {
    const { folder, worker, startId, clock } = this.parts;
    this.serial += 1;
    const file: DeletionFile = new DeletionFile({
      disk: folder.disk,
      path: join(folder.path, `${worker}-${startId}-${this.serial}`),
      clock,
      signal: this.closing.signal,
      onError: (error) => this.report(error, 'queued deletions were not stored yet'),
      onSynced: () => this.onSynced(file),
    });
    const open = { file, dueMs: 0 };
    this.files.add(file);
    this.unsynced.add(file);
    this.open.set(kind, open);
    return open;
  }

  private seal(kind: Kind): void {
    const open = this.open.get(kind);
    if (open === undefined) return;
    const { file, timer, dueMs } = open;
    this.open.delete(kind);
    timer?.cancel();
    file.seal();
    this.sealedSize += file.size;
    this.unwrittenSize += file.size;
    if (file.pending === 0) this.remove(file);
    else if (kind === 'backlog') {
      this.backlog.push({ path: file.path, written: { file, dueMs } });
      this.draining ??= Promise.resolve().then(() => this.drain());
    }
    if (kind === 'memory' && !this.isClosed) this.openFile(kind);
  }

  private get isFailing(): boolean {
    return [...this.unsynced].some((file) => file.hasFailed && file.lines > 0);
  }

  private writesSettled(): Promise<unknown> {
    return Promise.all([...this.unsynced].map((file) => file.settled));
  }

  private onSynced(file: DeletionFile): void {
    this.release(file);
    if (!this.isFailing) reportSuccess(this.parts.observers, work);
  }

  private release(file: DeletionFile): void {
    file.discard();
    if (this.unsynced.delete(file)) this.unwrittenSize -= file.size;
  }

  /** Entries that were queued again are written first. */
  private remove(file: DeletionFile): void {
    this.removing = Promise.all([this.removing, this.writesSettled()]).then(() => {
      this.release(file);
      file.remove();
      this.sealedSize -= file.size;
      void file.settled.then(() => this.files.delete(file));
    });
  }

  /** The main thread takes over the files of all workers, since another worker may never start. */
  private async recover(): Promise<void> {
    const { folder, worker, startId } = this.parts;
    if (worker !== 0) return;
    try {
      const files = (await folder.disk.list(folder.path)).filter(({ name }) => {
        const [, id] = /^\d+-([0-9a-f]+)-\d+$/.exec(name) ?? [];
        return id?.startsWith(startId.slice(0, processDigits)) === false;
      });
      const recovered = files.map(({ name }) => ({ path: join(folder.path, name) }));
      this.backlog = [...recovered, ...this.backlog];
      this.backlogLength += recovered.length;
    } catch (error) {
      if (!isFailure(error, 'missing')) this.report(error, 'queued deletions were not read');
    }
  }

  private async drain(): Promise<void> {
    const { clock, recoveryDelayMs } = this.parts;
    const { signal } = this.closing;
    for (let [next] = this.backlog; next !== undefined && !signal.aborted; [next] = this.backlog) {
      const dueMs = next.written?.dueMs ?? this.startedMs + recoveryDelayMs();
      const waitMs = dueMs - clock.monotonicMs();
      if (waitMs <= 0) await this.handleFile(next);
      else
        await clock.sleep(waitMs, signal).catch((error: unknown) => {
          if (!signal.aborted) throw error;
        });
    }
    this.draining = undefined;
  }

  private async handleFile({ path, written }: Backlog): Promise<void> {
    const { folder, handle } = this.parts;
    const { signal } = this.closing;
    await written?.file.settled;
    const lines = written?.file.kept ?? (await this.readLines(path));
    for (let at = 0; at < lines.length && !signal.aborted; at += atOnceMax)
      await Promise.all(lines.slice(at, at + atOnceMax).map((line) => handle(line, !written)));
    if (signal.aborted) return;
    this.backlog.shift();
    this.backlogLength -= written?.file.lines ?? 1;
    this.parts.onBacklog();
    if (written !== undefined) return this.remove(written.file);
    await this.writesSettled();
    await folder.disk
      .remove(path)
      .catch((error: unknown) => this.report(error, 'handled deletions were not removed'));
  }

  /** A crash may tear the end of a file. What cannot be read is left to garbage collection. */
  private async readLines(path: string): Promise<string[]> {
    const lines: string[] = [];
    try {
      for await (const block of readLineFile(this.parts.folder.disk, path)) lines.push(...block);
    } catch (err) {
      if (!isFailure(err)) throw err;
      this.parts.log.warn({ err }, 'some queued deletions are left to garbage collection');
    }
    return lines;
  }

  private report(err: unknown, message: string): void {
    if (!isFailure(err)) throw err;
    this.parts.log.warn({ err }, message);
    reportFailure(this.parts.observers, work, err);
  }
}
