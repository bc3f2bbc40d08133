/** An external merge sort: sorts lines in memory, spills them to scratch files, and merges. */
import { mergeBatches, type Pages } from './merge-batches.ts';
import type { Scratch } from './scratch.ts';
import type { Run } from './state.ts';

export interface SorterParts {
  readonly scratch: Scratch;
  /** Part of the scratch state; the sorter changes it. */
  readonly runs: Run[];
  readonly linesMax: number;
  readonly rest: () => Promise<void>;
}

/** The number of runs of one level that are merged into one run of the next. */
const fanIn = 64;

/** For ASCII lines of at least two characters. */
export class LineSorter {
  private readonly parts: SorterParts;
  /** Keyed by the first two characters, so that no single sort blocks the event loop for long. */
  private buckets = new Map<number, string[]>();
  private count = 0;

  constructor(parts: SorterParts) {
    this.parts = parts;
  }

  get isFull(): boolean {
    return this.count >= this.parts.linesMax;
  }

  add(line: string): void {
    const key = line.charCodeAt(0) * 128 + line.charCodeAt(1);
    const bucket = this.buckets.get(key);
    if (bucket === undefined) this.buckets.set(key, [line]);
    else bucket.push(line);
    this.count += 1;
  }

  async spill(): Promise<void> {
    const { scratch, runs, rest } = this.parts;
    const file = await scratch.write(async (add) => {
      for (const [, lines] of [...this.buckets].sort(([a], [b]) => a - b)) {
        await add(sortedOnce(lines));
        await rest();
      }
    });
    this.buckets = new Map();
    this.count = 0;
    if (file !== undefined) runs.push({ file, level: 0 });
    for (let level = 0; runs.at(-fanIn)?.level === level; level++) {
      const merged = await scratch.write(async (add) => {
        for await (const lines of mergeLines(
          runs.slice(-fanIn).map((run) => scratch.read(run.file)),
        )) {
          await add(lines);
          await rest();
        }
      });
      if (merged !== undefined) runs.splice(-fanIn, fanIn, { file: merged, level: level + 1 });
    }
  }
}

export async function* mergeLines(lists: readonly Pages<string>[]): AsyncGenerator<string[], void> {
  for await (const { items } of mergeBatches(lists, (a, b) => (a < b ? -1 : Number(a > b))))
    yield sortedOnce(items.flat());
}

const sortedOnce = (lines: string[]): string[] =>
  lines.sort().filter((line, at) => at === 0 || line !== lines[at - 1]);
