/** A set of names in UTF-8 order, in bounded blocks so that insertion stays cheap at any size. */
import { compareUtf8 } from '#common';

const blockMax = 512;

export interface NameRange {
  /** Defaults to the first name, or to the last in reverse. */
  readonly from?: string;
  readonly inclusive?: boolean;
  /** Exclusive. */
  readonly until?: string;
  readonly reverse?: boolean;
}

export class SortedNames {
  /** No block is empty. */
  private readonly blocks: string[][] = [];

  get isEmpty(): boolean {
    return this.blocks.length === 0;
  }

  add(name: string): void {
    const at = Math.max(0, this.blockAfter(name) - 1);
    const block = this.blocks[at];
    if (block === undefined) {
      this.blocks.push([name]);
      return;
    }
    const index = firstAtOrAfter(block, name);
    if (block[index] === name) return;
    block.splice(index, 0, name);
    // Sequential insertion leaves full blocks instead of half-empty ones.
    const isLast = index === block.length - 1 && at === this.blocks.length - 1;
    if (block.length > blockMax)
      this.blocks.splice(at + 1, 0, block.splice(isLast ? index : blockMax >>> 1));
  }

  delete(name: string): void {
    const at = this.blockAfter(name) - 1;
    const block = this.blocks[at];
    if (block === undefined) return;
    const index = firstAtOrAfter(block, name);
    if (block[index] !== name) return;
    block.splice(index, 1);
    if (block.length === 0) this.blocks.splice(at, 1);
  }

  /** Names must not be added or deleted during the walk. */
  *walk(range: NameRange = {}): Generator<string, void, undefined> {
    const { from, inclusive = false, until, reverse = false } = range;
    const step = reverse ? -1 : 1;
    let at = this.startOf(from, reverse);
    for (let block = this.blocks[at]; block !== undefined; block = this.blocks[at]) {
      let index = from === undefined ? 0 : firstAtOrAfter(block, from);
      if (reverse && from === undefined) index = block.length - 1;
      else if (reverse && block[index] !== from) index -= 1;
      for (let name = block[index]; name !== undefined; name = block[index]) {
        if (until !== undefined && compareUtf8(name, until) * step >= 0) return;
        if (inclusive || name !== from) yield name;
        index += step;
      }
      at += step;
    }
  }

  private startOf(from: string | undefined, reverse: boolean): number {
    if (from !== undefined) return Math.max(0, this.blockAfter(from) - 1);
    return reverse ? this.blocks.length - 1 : 0;
  }

  private blockAfter(name: string): number {
    let low = 0;
    let high = this.blocks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareUtf8(this.blocks[middle]?.[0] ?? '', name) <= 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function firstAtOrAfter(names: readonly string[], name: string): number {
  let low = 0;
  let high = names.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareUtf8(names[middle] ?? '', name) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}
