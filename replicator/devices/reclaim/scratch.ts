/**
 * The scratch directory: immutable files of lines, and the `state` file that names them.
 *
 * 1. `state` changes in memory, and new files are written without a sync.
 * 2. `save` syncs the new files, replaces `state` atomically, and removes the files that it does
 *    not name.
 * 3. After a failure, `rollBack` returns to the last saved state, as a restart would.
 */
import { basename, join } from 'node:path';
import { Value } from 'typebox/value';
import { type Clock, type DiskFile, Failure, isFailure, type Logger, replaceWhole } from '#common';
import {
  corruptLineFile,
  LineEncoder,
  readLineFile,
  type WorkFolder,
} from '#common/work/line-file';
import { CollectorState, dropFile, emptyState, filesOf, type ScratchFile } from './state.ts';

export type AddLines = (lines: readonly string[]) => Promise<void>;

const stateName = 'state';
const blockCharsMin = 32 * 1024;
/** The directory leaves this much disk space free, or as much as it uses if that is less. */
const reserveBytesMax = 1024 ** 3;
const spaceCheckBytes = 16 * 1024 ** 2;

export class Scratch {
  state = emptyState();
  private readonly folder: WorkFolder;
  private readonly clock: Clock;
  private readonly log: Logger;
  private saved = emptyState();
  private unsynced = new Set<string>();
  private serial = 0;
  private runningOffsetMs = 0;

  constructor(folder: WorkFolder, { clock, log }: { readonly clock: Clock; readonly log: Logger }) {
    this.folder = folder;
    this.clock = clock;
    this.log = log;
  }

  /** Advances only while this process runs, and continues after a restart. */
  runningMs(): number {
    return Math.floor(this.clock.monotonicMs() + this.runningOffsetMs);
  }

  async load(): Promise<void> {
    const { disk, path } = this.folder;
    await disk.makeDirectory(path);
    this.saved = (await this.readState()) ?? emptyState();
    this.state = structuredClone(this.saved);
    this.runningOffsetMs = this.saved.runningMs - this.clock.monotonicMs();
    for (const { name } of filesOf(this.saved))
      this.serial = Math.max(this.serial, Number(name.split('-')[1]));
    await this.removeUnused();
  }

  async save(): Promise<void> {
    const { disk } = this.folder;
    await disk.makeDirectory(this.folder.path);
    for (const { name } of filesOf(this.state))
      if (this.unsynced.has(name)) await this.syncFile(name);
    this.state.runningMs = this.runningMs();
    const path = this.pathOf(stateName);
    await replaceWhole(disk, path, new LineEncoder(path).block([JSON.stringify(this.state)]));
    this.saved = structuredClone(this.state);
    this.unsynced = new Set();
    await this.removeUnused();
  }

  /**
   * Also drops the files that are lost or that `error` shows to be damaged, and the pass if the
   * disk is full.
   */
  async rollBack(error?: unknown): Promise<void> {
    if (isFailure(error) && this.isAbout(error)) {
      if (error.code.endsWith('-full')) delete this.saved.pass;
      else if (error.kind === 'corrupt' || error.code === 'disk-error')
        dropFile(this.saved, basename(String(error.facts.path)));
    }
    try {
      await this.folder.disk.makeDirectory(this.folder.path);
      const names = new Set(
        (await this.folder.disk.list(this.folder.path)).map(({ name }) => name),
      );
      for (const { name } of filesOf(this.saved)) if (!names.has(name)) dropFile(this.saved, name);
      await this.removeUnused();
    } catch (err) {
      if (!isFailure(err)) throw err;
      this.log.warn({ err }, 'scratch files of garbage collection were not removed');
    }
    this.state = structuredClone(this.saved);
  }

  isAbout({ facts }: Failure): boolean {
    const path = String(facts.path);
    return path === this.folder.path || path.startsWith(this.pathOf('/'));
  }

  /** Returns undefined if `produce` adds no line. */
  async write(produce: (add: AddLines) => Promise<void>): Promise<ScratchFile | undefined> {
    this.serial += 1;
    const name = `${this.state.epoch}-${this.serial}`;
    const path = this.pathOf(name);
    const encoder = new LineEncoder(path);
    let file: DiskFile | undefined;
    let block: string[] = [];
    let [lines, chars, checkAt] = [0, 0, 0];
    const flush = async () => {
      const at = encoder.bytes;
      if (at >= checkAt) {
        checkAt = at + spaceCheckBytes;
        await this.checkSpace(at);
      }
      file ??= await this.folder.disk.open(path, 'create');
      await file.write([encoder.block(block)], at);
      lines += block.length;
      block = [];
      chars = 0;
    };
    try {
      await produce(async (added) => {
        for (const line of added) {
          block.push(line);
          chars += line.length;
          if (chars >= blockCharsMin) await flush();
        }
      });
      if (block.length > 0) await flush();
    } finally {
      await file?.close();
    }
    if (lines === 0) return undefined;
    this.unsynced.add(name);
    return { name, lines, bytes: encoder.bytes, checksum: encoder.checksum };
  }

  /** Yields blocks of lines, without the first `skipped` lines. */
  async *read(file: ScratchFile | undefined, skipped = 0): AsyncGenerator<string[], void> {
    if (file === undefined) return;
    let left = skipped;
    for await (const lines of readLineFile(
      this.folder.disk,
      this.pathOf(file.name),
      file.checksum,
    )) {
      if (left < lines.length) yield left > 0 ? lines.slice(left) : lines;
      left -= lines.length;
    }
  }

  private pathOf(name: string): string {
    return join(this.folder.path, name);
  }

  private async readState(): Promise<CollectorState | undefined> {
    const path = this.pathOf(stateName);
    try {
      for await (const [line = ''] of readLineFile(this.folder.disk, path)) {
        const state: unknown = JSON.parse(line);
        if (Value.Check(CollectorState, state)) return state;
      }
      throw corruptLineFile(path);
    } catch (err) {
      if (isFailure(err, 'missing')) return undefined;
      if (!isFailure(err) || (err.kind !== 'corrupt' && err.code !== 'disk-error')) throw err;
      this.log.warn({ err }, 'garbage collection starts over, and so do its grace periods');
      return undefined;
    }
  }

  private async syncFile(name: string): Promise<void> {
    const file = await this.folder.disk.open(this.pathOf(name), 'write');
    try {
      await file.sync();
    } finally {
      await file.close();
    }
  }

  private async removeUnused(): Promise<void> {
    const { disk, path } = this.folder;
    const used = new Set([stateName, ...filesOf(this.saved).map(({ name }) => name)]);
    for (const { name } of await disk.list(path))
      if (!used.has(name)) await disk.remove(this.pathOf(name));
  }

  private async checkSpace(draftBytes: number): Promise<void> {
    const { disk, path } = this.folder;
    const usedBytes = filesOf(this.state).reduce((sum, { bytes }) => sum + bytes, draftBytes);
    const { freeBytes } = await disk.space(path);
    if (freeBytes >= Math.min(usedBytes, reserveBytesMax)) return;
    const message =
      'Garbage collection has no space for its scratch files. Free 200 bytes per blob on the file system of the data folder';
    throw new Failure('busy', 'scratch-full', message, { facts: { path, usedBytes, freeBytes } });
  }
}
