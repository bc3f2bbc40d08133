/** Damaged log regions that await a liveness check. They are persisted, as a scrub takes days. */
import { isFailure } from '#common';
import type { IndexStore } from '../index/index-store.ts';
import { pagesOf } from '../index/pages.ts';
import type { LogPosition } from './log.ts';

interface SuspectFile {
  /** The bounds of all damaged regions in the file. */
  from: number;
  until: number;
  readonly places: Set<string>;
  /** A live record in the file is corrupt. */
  isBad: boolean;
}

/** Beyond this limit the regions are checked again, at the cost of an index scan. */
const harmlessMax = 10_000;
const regionsPerFileMax = 100;

const keyOf = (file: number): string => `w${file.toString(16).padStart(8, '0')}`;

export class SuspectRegions {
  private readonly files = new Map<number, SuspectFile>();
  /** Regions without live records. That is final, since the log is never overwritten. */
  private readonly harmless = new Set<string>();

  private readonly index: IndexStore;
  private isLoaded = false;

  constructor(index: IndexStore) {
    this.index = index;
  }

  async load(): Promise<void> {
    if (this.isLoaded) return;
    for await (const page of pagesOf(this.index, { from: 'w', until: 'x' })) {
      for (const [name, text] of page) {
        const [from = 0, until = 0] = text.split(' ').map(Number);
        const file = Number.parseInt(name.slice(1), 16);
        this.files.set(file, { from, until, places: new Set(), isBad: false });
      }
    }
    this.isLoaded = true;
  }

  get hasAny(): boolean {
    return this.files.size > 0;
  }

  async add({ file, offset }: LogPosition, length: number): Promise<void> {
    const region = `${file}/${offset}+${length}`;
    if (this.harmless.has(region)) return;
    let suspect = this.files.get(file);
    if (suspect === undefined) {
      suspect = { from: offset, until: offset, places: new Set(), isBad: false };
      this.files.set(file, suspect);
    }
    suspect.from = Math.min(suspect.from, offset);
    suspect.until = Math.max(suspect.until, offset + length);
    if (suspect.places.size < regionsPerFileMax) suspect.places.add(region);
    await this.note(new Map([[keyOf(file), `${suspect.from} ${suspect.until}`]]));
  }

  /** A full disk must not stop the scrub. The next pass finds what a restart has lost. */
  private async note(batch: ReadonlyMap<string, string | undefined>): Promise<void> {
    try {
      await this.index.apply(batch);
    } catch (error) {
      if (!isFailure(error, 'busy')) throw error;
    }
  }

  /** Whether the record at this position must be verified. */
  has({ file, offset }: LogPosition): boolean {
    const suspect = this.files.get(file);
    return suspect !== undefined && offset >= suspect.from && offset < suspect.until;
  }

  /** A live record was corrupt. The next pass over the file shows whether it was repaired. */
  foundBad(file: number): void {
    const suspect = this.files.get(file);
    if (suspect !== undefined) suspect.isBad = true;
  }

  /** Ends a pass over the index. Returns the files whose damage affects no live record. */
  async settle(): Promise<readonly number[]> {
    await this.note(new Map([...this.files.keys()].map((file) => [keyOf(file), undefined])));
    const harmless = [...this.files].filter(([, { isBad }]) => !isBad);
    for (const [, { places }] of harmless) for (const region of places) this.harmless.add(region);
    this.files.clear();
    if (this.harmless.size > harmlessMax) this.harmless.clear();
    return harmless.map(([file]) => file);
  }
}
