/** Stretches of the log that cannot be read, until it is known whether anything lives in them. */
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

export class Suspects {
  private readonly files = new Map<number, SuspectFile>();
  /** Nothing lives there, and nothing ever will: a log is not written to twice. */
  private readonly harmless = new Set<string>();

  get areThere(): boolean {
    return this.files.size > 0;
  }

  add({ file, offset }: LogPosition, length: number): void {
    const place = `${file}/${offset}+${length}`;
    if (this.harmless.has(place)) return;
    let found = this.files.get(file);
    if (found === undefined) {
      found = { from: offset, until: offset, places: new Set(), isBad: false };
      this.files.set(file, found);
    }
    found.from = Math.min(found.from, offset);
    found.until = Math.max(found.until, offset + length);
    found.places.add(place);
  }

  /** Whether a record that begins there has to be looked at. */
  has({ file, offset }: LogPosition): boolean {
    const found = this.files.get(file);
    return found !== undefined && offset >= found.from && offset < found.until;
  }

  /** What lived there was bad; whether that was repaired shows when the file is read again. */
  foundBad(file: number): void {
    const found = this.files.get(file);
    if (found !== undefined) found.isBad = true;
  }

  /** Everything that the index has was looked at. Returns the files in which nothing that is bad lives. */
  settle(): readonly number[] {
    const harmless = [...this.files].filter(([, { isBad }]) => !isBad);
    for (const [, { places }] of harmless) for (const place of places) this.harmless.add(place);
    this.files.clear();
    if (this.harmless.size > harmlessMax) this.harmless.clear();
    return harmless.map(([file]) => file);
  }
}
