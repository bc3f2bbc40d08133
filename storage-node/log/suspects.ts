/** Stretches of the log that cannot be read, until it is known whether anything lives in them. The index keeps them across a restart, since a scrub pass takes days. */
import { isFailure } from '#common';
import type { IndexStore } from '../index/index-store.ts';
import { pagesOf } from '../index/pages.ts';
import type { LogPosition } from './log.ts';

interface SuspectFile {
  /** These bound all damaged regions. */
  from: number;
  until: number;
  readonly places: Set<string>;
  /** Something in it was referred to, and bad. */
  isBad: boolean;
}

/** Beyond it they are looked through once more, which costs a reading of the index. */
const harmlessMax = 10_000;
const regionsPerFileMax = 100;

const keyOf = (file: number): string => `w${file.toString(16).padStart(8, '0')}`;

export class Suspects {
  private readonly files = new Map<number, SuspectFile>();
  /** Nothing lives there, and nothing ever will: a log is not written to twice. */
  private readonly harmless = new Set<string>();

  private readonly index: IndexStore;
  private isLoaded = false;

  constructor(index: IndexStore) {
    this.index = index;
  }

  /** Reads those of an earlier process, once. */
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

  get areThere(): boolean {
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

  /** A full disk must not stop the scrub. What a restart then forgets is found again by the next pass. */
  private async note(batch: ReadonlyMap<string, string | undefined>): Promise<void> {
    try {
      await this.index.apply(batch);
    } catch (error) {
      if (!isFailure(error, 'busy')) throw error;
    }
  }

  /** Whether a record that begins there has to be looked at. */
  has({ file, offset }: LogPosition): boolean {
    const suspect = this.files.get(file);
    return suspect !== undefined && offset >= suspect.from && offset < suspect.until;
  }

  /** What lived there was bad; whether that was repaired shows when the file is read again. */
  foundBad(file: number): void {
    const suspect = this.files.get(file);
    if (suspect !== undefined) suspect.isBad = true;
  }

  /** Everything that the index has was looked at. Returns the files in which nothing that is bad lives. */
  async settle(): Promise<readonly number[]> {
    await this.note(new Map([...this.files.keys()].map((file) => [keyOf(file), undefined])));
    const harmless = [...this.files].filter(([, { isBad }]) => !isBad);
    for (const [, { places }] of harmless) for (const region of places) this.harmless.add(region);
    this.files.clear();
    if (this.harmless.size > harmlessMax) this.harmless.clear();
    return harmless.map(([file]) => file);
  }
}
