/**
 * Slots: reusable files for large blobs. They are created in batches with one directory sync, and
 * reused after deletion, so a write's sync involves neither a directory nor block allocation. Only
 * the log records which blob a slot holds. An unreferenced slot is free, whatever it contains.
 */
import { assert, type Disk, type DiskFile, isFailure } from '#common';
import { refusalOf } from '../failures.ts';

export interface SlotsOptions {
  readonly disk: Disk;
  readonly folder: string;
  /** Limits on the number and total size of free slots that are kept for reuse. */
  readonly freeMax: number;
  readonly freeBytesMax: number;
  readonly batch: number;
  readonly openMax: () => number;
  /** Called before any slot below `nextSlot` can be taken. */
  readonly onNextSlot?: (nextSlot: number) => void;
}

export interface FreeSlot {
  readonly slot: number;
  readonly bytes: number;
}

interface OpenSlot {
  readonly slot: number;
  readonly opening: Promise<DiskFile>;
  /** Opened when the slot is first used. */
  file?: DiskFile;
  pins: number;
  onIdle: (() => Promise<void>) | undefined;
}

export interface SlotsStart {
  readonly nextSlot: number;
  readonly free: readonly FreeSlot[];
  readonly strayBelow: number;
}

export const slotsPerFolder = 1024;
/** Beyond this limit, an emptied folder may not be removed. */
const thinnedMax = 32_768;

export class Slots {
  private readonly options: SlotsOptions;
  private free: FreeSlot[] = [];
  private readonly opened = new Map<number, OpenSlot>();
  /** Folders that lost files since they were last listed, oldest first. */
  private readonly thinned = new Set<number>();
  /** The slots that were free at the last `shedUnused`. */
  private unused = new Set<FreeSlot>();
  private lastFolder: string | undefined;
  private nextSlot: number;
  private creating: Promise<void> | undefined;
  /**
   * The pending closes of files beyond `openMax`. Only `close` awaits them and reports their
   * failure.
   */
  private closing: Promise<unknown> = Promise.resolve();
  private closed = false;
  freeBytes = 0;
  /** Slots below this number may be unreferenced files. 0 once those are removed. */
  strayBelow: number;
  /** Called when a blob in a slot below `strayBelow` is deleted. */
  onRetired: ((slot: FreeSlot) => void) | undefined;

  constructor(options: SlotsOptions, start: SlotsStart) {
    this.options = options;
    this.nextSlot = start.nextSlot;
    this.strayBelow = start.strayBelow;
    for (const slot of start.free) this.addFree(slot);
    options.onNextSlot?.(this.nextSlot);
  }

  /** The state that a clean close records. */
  get rest(): { nextSlot: number; free: readonly FreeSlot[]; hasStrays?: true } {
    const { nextSlot, free, strayBelow } = this;
    return { nextSlot, free, ...(strayBelow > 0 && { hasStrays: true }) };
  }

  private addFree(slot: FreeSlot): void {
    // Invariant: no slot is handed out while the stray scan could remove its file.
    assert(slot.slot >= this.strayBelow, 'a slot that may count as stray is not used again');
    this.free.push(slot);
    this.freeBytes += slot.bytes;
  }

  /** Reserves a slot. The caller must release it or reference it from a log record. */
  async take(bytes: number): Promise<FreeSlot> {
    for (;;) {
      this.checkOpen();
      const candidate = this.pick(bytes);
      if (candidate !== undefined) {
        if (candidate.bytes === 0) this.createAhead();
        if (await this.exists(candidate.slot)) return candidate;
        continue;
      }
      await this.startCreating();
    }
  }

  /** Keeps writes from waiting for file creation while the device grows. */
  private createAhead(): void {
    if (this.creating !== undefined) return;
    const unused = this.free.filter(({ bytes }) => bytes === 0).length;
    // A write that finds no slot retries the creation and receives its failure.
    if (unused < this.options.batch / 2) this.startCreating().catch(() => {});
  }

  private startCreating(): Promise<void> {
    this.creating ??= this.createBatch().finally(() => {
      this.creating = undefined;
    });
    return this.creating;
  }

  /** A free slot's file may have been deleted externally. This also opens it for the write. */
  private async exists(slot: number): Promise<boolean> {
    if (this.opened.has(slot) && this.options.disk.identify(this.pathOf(slot)) === undefined) {
      await this.unlink(slot);
      return false;
    }
    try {
      return await this.use(slot, async () => true);
    } catch (error) {
      if (isFailure(error, 'missing')) return false;
      throw error;
    }
  }

  private pick(bytes: number): FreeSlot | undefined {
    let [best, bestBytes] = [-1, -1];
    // Among equal slots prefer the last, which is the most likely to be open.
    for (let at = this.free.length - 1; at >= 0 && bestBytes !== bytes; at--) {
      const size = this.free[at]?.bytes ?? 0;
      // Accept an unused slot or one of similar size: a small extension is cheap to allocate.
      if (size > 0 && (size < bytes * 0.9 || size > bytes * 1.25)) continue;
      if (size > bestBytes || size === bytes || bestBytes === 0) [best, bestBytes] = [at, size];
    }
    const [slot] = best < 0 ? [] : this.free.splice(best, 1);
    if (slot !== undefined) this.freeBytes -= slot.bytes;
    return slot;
  }

  private async createBatch(): Promise<void> {
    const { disk, batch } = this.options;
    const created: number[] = [];
    const folders = new Set<string>();
    for (let i = 0; i < batch; i++) {
      const slot = this.nextSlot++;
      this.options.onNextSlot?.(this.nextSlot);
      const folder = folderOf(this.options, folderNumberOf(slot));
      if (folder !== this.lastFolder) await disk.makeDirectory(folder);
      this.lastFolder = folder;
      folders.add(folder);
      if (await this.createEmpty(slot)) created.push(slot);
    }
    for (const folder of folders) await disk.syncDirectory(folder);
    for (const slot of created) this.addFree({ slot, bytes: 0 });
  }

  /** False if the file exists, since it is then not known to be free. */
  private async createEmpty(slot: number): Promise<boolean> {
    try {
      const file = await this.options.disk.open(this.pathOf(slot), 'create');
      // The file will be written soon, so it stays open, within `openMax`.
      const opening = Promise.resolve(file);
      this.opened.set(slot, { slot, opening, pins: 0, onIdle: undefined });
      this.trim();
      return true;
    } catch (error) {
      if (!isFailure(error, 'conflict')) throw error;
      return false;
    }
  }

  async release(slot: FreeSlot, keep: boolean): Promise<void> {
    const isRetired = slot.slot < this.strayBelow;
    if (isRetired) this.onRetired?.(slot);
    await this.releaseWhenIdle(slot, keep && !isRetired);
  }

  private async releaseWhenIdle(slot: FreeSlot, keep: boolean): Promise<void> {
    if (this.closed) return;
    const open = this.opened.get(slot.slot);
    if (open !== undefined && open.pins > 0) {
      open.onIdle = () => this.releaseWhenIdle(slot, keep);
      return;
    }
    const { freeMax, freeBytesMax } = this.options;
    const fits = this.free.length < freeMax && this.freeBytes + slot.bytes <= freeBytesMax;
    if (keep && fits) this.addFree(slot);
    else await this.unlink(slot.slot);
  }

  /** Removes the files of all free slots, when space is low. */
  async shed(): Promise<void> {
    const shed = this.free.splice(0);
    this.freeBytes = 0;
    for (const slot of shed) await this.unlink(slot.slot);
  }

  /** Removes the files that have held a deleted blob since the last call. */
  async shedUnused(): Promise<void> {
    const { unused } = this;
    const shed = this.free.filter((slot) => unused.has(slot));
    const kept = this.free.filter((slot) => !unused.has(slot));
    this.free = kept;
    this.unused = new Set(kept.filter(({ bytes }) => bytes > 0));
    for (const { bytes } of shed) this.freeBytes -= bytes;
    for (const { slot } of shed) await this.unlink(slot);
  }

  /** Whether a file or a folder is left to remove. */
  get hasSpares(): boolean {
    return this.freeBytes > 0 || this.thinned.size > 0;
  }

  private async unlink(slot: number): Promise<void> {
    const open = this.opened.get(slot);
    this.opened.delete(slot);
    await this.options.disk.remove(this.pathOf(slot));
    if (open !== undefined) await (await open.opening).close();
    const folder = folderNumberOf(slot);
    // No file is ever created in such a folder again, not even by the batch in progress.
    const isComplete = folder < folderNumberOf(this.nextSlot) - 1;
    if (isComplete && this.thinned.size < thinnedMax) this.thinned.add(folder);
  }

  /** Removes one folder if it is empty. Slot numbers only rise, so folders would pile up. */
  async prune(): Promise<void> {
    const [folder] = this.thinned;
    if (folder === undefined) return;
    this.thinned.delete(folder);
    if ((await listFolder(this.options, folder))?.length === 0)
      await this.options.disk.removeTree(folderOf(this.options, folder));
  }

  async use<T>(slot: number, work: (file: DiskFile) => Promise<T>): Promise<T> {
    const open = this.pinned(slot);
    try {
      open.file = await open.opening;
      return await work(open.file);
    } finally {
      await this.unpin(open);
    }
  }

  /**
   * Returns an open file for a synchronous read. A file that is being closed is no longer found.
   */
  findOpen(slot: number): DiskFile | undefined {
    return this.closed ? undefined : this.opened.get(slot)?.file;
  }

  /** Reads once without evicting open files. The slot may be reused by another blob meanwhile. */
  async peek<T>(slot: number, work: (file: DiskFile) => Promise<T>): Promise<T> {
    this.checkOpen();
    const file = await this.options.disk.open(this.pathOf(slot), 'read');
    return await work(file).finally(() => file.close());
  }

  /** After close, another process may own the slots. */
  private checkOpen(): void {
    if (this.closed) throw refusalOf('closed');
  }

  private pinned(slot: number): OpenSlot {
    this.checkOpen();
    let open = this.opened.get(slot);
    if (open === undefined) {
      const opening = this.options.disk.open(this.pathOf(slot), 'write');
      // A failed open is retried at the next use.
      opening.catch(() => this.opened.delete(slot));
      open = { slot, opening, pins: 0, onIdle: undefined };
    } else this.opened.delete(slot);
    this.opened.set(slot, open);
    open.pins++;
    return open;
  }

  private async unpin(open: OpenSlot): Promise<void> {
    open.pins--;
    if (open.pins > 0) return;
    const { onIdle } = open;
    open.onIdle = undefined;
    if (onIdle !== undefined) await onIdle();
    this.trim();
  }

  private trim(): void {
    const openMax = this.options.openMax();
    if (this.opened.size <= openMax) return;
    // Evict in bulk: finding a Map's oldest entry walks over all recently deleted ones.
    const target = Math.ceil((openMax * 31) / 32);
    for (const [slot, open] of this.opened) {
      if (this.opened.size <= target) return;
      if (open.pins > 0) continue;
      this.opened.delete(slot);
      const closing = open.opening.then((file) => file.close());
      this.closing = Promise.all([this.closing, closing]).then(() => {});
      this.closing.catch(() => {});
    }
  }

  pathOf(slot: number): string {
    const folder = folderOf(this.options, folderNumberOf(slot));
    return `${folder}/${String(slot).padStart(10, '0')}.blob`;
  }

  async list(folder: number): Promise<readonly number[]> {
    return (await listFolder(this.options, folder)) ?? [];
  }

  async close(): Promise<void> {
    this.closed = true;
    await this.creating?.catch(() => {});
    for (const open of this.opened.values()) await (await open.opening).close();
    this.opened.clear();
    await this.closing;
  }
}

export const folderNumberOf = (slot: number): number => Math.floor(slot / slotsPerFolder);

function folderOf({ folder }: SlotsOptions, number: number): string {
  return `${folder}/${String(number).padStart(6, '0')}`;
}

/** Undefined if the folder does not exist. */
export async function listFolder(
  options: SlotsOptions,
  number: number,
): Promise<number[] | undefined> {
  try {
    const entries = await options.disk.list(folderOf(options, number));
    const files = entries.filter(({ name }) => /^\d{10}\.blob$/.test(name));
    return files.map(({ name }) => Number.parseInt(name, 10));
  } catch (error) {
    if (isFailure(error, 'missing')) return undefined;
    throw error;
  }
}
