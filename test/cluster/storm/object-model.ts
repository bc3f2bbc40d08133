/** The valid contents of one name: the last acknowledged write, or an unanswered one. */

/** The write number of a name that was never written. */
export const absent = 0;
const deleted = -1;
const rememberedMax = 40;

export class ObjectModel {
  readonly name: string;
  /** The body length of each write. Negative for a deletion. */
  readonly lengths = new Map<number, number>([[absent, deleted]]);
  readonly etags = new Map<number, string>();
  settled = absent;
  /** Writes in doubt, oldest first. Each may apply until a newer one is acknowledged or read. */
  possible: number[] = [];
  private readonly history: string[] = [];

  constructor(name: string) {
    this.name = name;
  }

  get isCertain(): boolean {
    return this.possible.length === 0;
  }

  /** Whether the last acknowledged or observed write left an object. */
  get isThere(): boolean {
    return this.lengths.get(this.settled) !== deleted;
  }

  beginDeletion(write: number): void {
    this.begin(write, deleted);
  }

  begin(write: number, length: number): void {
    this.lengths.set(write, length);
    this.possible.push(write);
  }

  acknowledge(write: number): void {
    this.settled = write;
    this.possible = [];
  }

  /** For a write that is known to have had no effect. */
  withdraw(write: number): void {
    this.possible = this.possible.filter((one) => one !== write);
  }

  /** Whether a consistent read may return this write. If so, later reads cannot go back. */
  admits(write: number): boolean {
    const at = this.possible.indexOf(write);
    if (at >= 0) {
      this.settled = write;
      this.possible = this.possible.slice(at + 1);
    }
    return write === this.settled;
  }

  admitsAbsence(): boolean {
    if (!this.isThere) return true;
    const deletion = this.possible.findLast((write) => this.lengths.get(write) === deleted);
    return deletion !== undefined && this.admits(deletion);
  }

  remember(what: string): void {
    this.history.push(what);
    if (this.history.length > rememberedMax) this.history.shift();
  }

  tell(): string {
    const may = [this.settled, ...this.possible].join(' or ');
    return `${this.name}: expected write ${may}\n  ${this.history.join('\n  ')}`;
  }
}
