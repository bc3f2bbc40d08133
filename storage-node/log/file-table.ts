/** Integer columns per log file, in typed arrays: a million objects would take 100 MB. */

const filesPerChunk = 64;

interface Chunk {
  /** For each file a presence flag, then its columns. */
  readonly cells: Int32Array;
  count: number;
}

export class FileTable {
  private readonly width: number;
  private readonly chunks = new Map<number, Chunk>();
  private readonly order: number[] = [];
  size = 0;

  constructor(columns: number) {
    this.width = columns + 1;
  }

  has(file: number): boolean {
    return this.get(file, -1) === 1;
  }

  /** 0 for a file that is absent. */
  get(file: number, column: number): number {
    return this.chunks.get(chunkOf(file))?.cells[this.rowOf(file) + 1 + column] ?? 0;
  }

  set(file: number, column: number, value: number): void {
    const chunk = this.chunks.get(chunkOf(file)) ?? this.addChunk(chunkOf(file));
    const row = this.rowOf(file);
    if (chunk.cells[row] === 0) {
      chunk.cells[row] = 1;
      chunk.count += 1;
      this.size += 1;
    }
    chunk.cells[row + 1 + column] = value;
  }

  delete(file: number): void {
    const chunk = this.chunks.get(chunkOf(file));
    const row = this.rowOf(file);
    if (chunk?.cells[row] !== 1) return;
    chunk.cells.fill(0, row, row + this.width);
    this.size -= 1;
    if (--chunk.count > 0) return;
    this.chunks.delete(chunkOf(file));
    this.order.splice(this.rankOf(chunkOf(file)), 1);
  }

  next(least: number): number | undefined {
    for (let rank = this.rankOf(chunkOf(least)); rank < this.order.length; rank++) {
      const first = (this.order[rank] ?? 0) * filesPerChunk;
      for (let file = Math.max(first, least); file < first + filesPerChunk; file++)
        if (this.has(file)) return file;
    }
    return undefined;
  }

  get last(): number | undefined {
    const key = this.order.at(-1);
    if (key === undefined) return undefined;
    let file = (key + 1) * filesPerChunk - 1;
    while (!this.has(file)) file--;
    return file;
  }

  /** Ascending. Files may be deleted during the iteration. */
  *numbers(least = 0): Generator<number> {
    for (let file = this.next(least); file !== undefined; file = this.next(file + 1)) yield file;
  }

  private rowOf(file: number): number {
    return (file % filesPerChunk) * this.width;
  }

  private addChunk(key: number): Chunk {
    const chunk = { cells: new Int32Array(filesPerChunk * this.width), count: 0 };
    this.chunks.set(key, chunk);
    this.order.splice(this.rankOf(key), 0, key);
    return chunk;
  }

  private rankOf(key: number): number {
    let [low, high] = [0, this.order.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.order[middle] ?? 0) < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

const chunkOf = (file: number): number => Math.floor(file / filesPerChunk);
