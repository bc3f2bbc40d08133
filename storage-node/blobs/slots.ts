/**
 * Files for large blobs. A slot is a file whose name was made durable before it is used, several at a time, and that
 * is used again after its blob was deleted: then neither a directory nor block allocation is part of a write's sync.
 * The log says which slot holds which blob; a slot that no blob names is free, whatever is stored in it.
 */
import { assert, type Disk, type DiskFile, isFailure } from '#common';
import { refusalOf } from '../failures.ts';

export interface SlotsOptions {
  readonly disk: Disk;
  readonly folder: string;
  /** Freed slots kept for use again, and their bytes. */
  readonly freeMax: number;
  readonly freeBytesMax: number;
  /** Slots made ready at once. */
  readonly batch: number;
  /** Files kept open. */
  readonly openMax: () => number;
  /** Told before a slot of a lower number can be taken. */
  readonly onNextSlot?: (nextSlot: number) => void;
}

export interface FreeSlot {
  readonly slot: number;
  readonly bytes: number;
}

interface OpenSlot {
  readonly slot: number;
  readonly opening: Promise<DiskFile>;
  pins: number;
  /** Release it once the last reader is done. */
  onIdle: (() => Promise<void>) | undefined;
}

export interface SlotsStart {
  readonly nextSlot: number;
  readonly free: readonly FreeSlot[];
  readonly strayBelow: number;
}

export const slotsPerFolder = 1024;
/** Beyond it, a folder that was emptied may stay. */
const thinnedMax = 32_768;

export class Slots {
  private readonly options: SlotsOptions;
  private readonly free: FreeSlot[] = [];
  private readonly opened = new Map<number, OpenSlot>();
  /** Folders from which files were removed since they were last listed, the oldest first. */
  private readonly thinned = new Set<number>();
  private lastFolder: string | undefined;
  private nextSlot: number;
  private creating: Promise<void> | undefined;
  /** Of files beyond `openMax`. No request waits for them; `close` does, and reports their failure. */
  private closing: Promise<unknown> = Promise.resolve();
  private closed = false;
  freeBytes = 0;
  /** Below this number there may be files that no blob names. Invariant: no such slot is handed out. 0 once they are removed. */
  strayBelow: number;
  /** Told when a blob in such a slot is deleted. */
  onRetired: ((slot: FreeSlot) => void) | undefined;

  constructor(options: SlotsOptions, start: SlotsStart) {
    this.options = options;
    this.nextSlot = start.nextSlot;
    this.strayBelow = start.strayBelow;
    for (const slot of start.free) this.addFree(slot);
    options.onNextSlot?.(this.nextSlot);
  }

  /** For a clean close. */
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

  /** A slot of one's own for `bytes`; give it back or have a log record name it. */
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

  /** While the device grows, no write should wait for files to be created. */
  private createAhead(): void {
    if (this.creating !== undefined) return;
    const unused = this.free.filter(({ bytes }) => bytes === 0).length;
    // The write that finds no slot tries again, and is told of the failure.
    if (unused < this.options.batch / 2) this.startCreating().catch(() => {});
  }

  private startCreating(): Promise<void> {
    this.creating ??= this.createBatch().finally(() => {
      this.creating = undefined;
    });
    return this.creating;
  }

  /** Somebody may have removed the file of a free slot. It is written to next, and so opened already. */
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
    // Of equal ones the last, which is the most likely to be open still.
    for (let at = this.free.length - 1; at >= 0 && bestBytes !== bytes; at--) {
      const size = this.free[at]?.bytes ?? 0;
      // Used before and about as large, or never used. A little that is missing is allocated far sooner than a whole file.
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

  /** False when the file exists: it is not known to be free. */
  private async createEmpty(slot: number): Promise<boolean> {
    try {
      const file = await this.options.disk.open(this.pathOf(slot), 'create');
      // It is written to next, so it stays open, as far as there may be open ones.
      const opening = Promise.resolve(file);
      this.opened.set(slot, { slot, opening, pins: 0, onIdle: undefined });
      this.trim();
      return true;
    } catch (error) {
      if (!isFailure(error, 'conflict')) throw error;
      return false;
    }
  }

  /** The slot's blob is gone: keep the file for another, or remove it. */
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

  /** Removes the files of free slots: room is short. */
  async shed(): Promise<void> {
    const shed = this.free.splice(0);
    this.freeBytes = 0;
    for (const slot of shed) await this.unlink(slot.slot);
  }

  private async unlink(slot: number): Promise<void> {
    const open = this.opened.get(slot);
    this.opened.delete(slot);
    await this.options.disk.remove(this.pathOf(slot));
    if (open !== undefined) await (await open.opening).close();
    const folder = folderNumberOf(slot);
    // Invariant: no file is created in such a folder again, not even by the batch in progress.
    const isComplete = folder < folderNumberOf(this.nextSlot) - 1;
    if (isComplete && this.thinned.size < thinnedMax) this.thinned.add(folder);
  }

  /** Looks at one folder, and removes it if it is empty. Slot numbers only rise, so folders would pile up. */
  async prune(): Promise<void> {
    const [folder] = this.thinned;
    if (folder === undefined) return;
    this.thinned.delete(folder);
    if ((await listFolder(this.options, folder))?.length === 0)
      await this.options.disk.removeTree(folderOf(this.options, folder));
  }

  /** Runs `work` with the slot's file open. */
  async use<T>(slot: number, work: (file: DiskFile) => Promise<T>): Promise<T> {
    const open = this.pinned(slot);
    try {
      return await work(await open.opening);
    } finally {
      await this.unpin(open);
    }
  }

  /** For reading once, without displacing the files that are kept open. The slot may meanwhile be given to another blob. */
  async peek<T>(slot: number, work: (file: DiskFile) => Promise<T>): Promise<T> {
    this.checkOpen();
    const file = await this.options.disk.open(this.pathOf(slot), 'read');
    return await work(file).finally(() => file.close());
  }

  /** Once closed, a slot may be somebody else's. */
  private checkOpen(): void {
    if (this.closed) throw refusalOf('closed');
  }

  private pinned(slot: number): OpenSlot {
    this.checkOpen();
    let open = this.opened.get(slot);
    if (open === undefined) {
      const opening = this.options.disk.open(this.pathOf(slot), 'write');
      // One that could not be had is asked for again next time.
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
    // Several at a time: finding the oldest walks over the places of all that were used lately.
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

  /** The slots that have a file in this folder. */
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

/** Undefined when there is no such folder. */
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
