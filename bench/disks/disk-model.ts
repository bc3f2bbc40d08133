/** The time that a disk of 7,200 rpm needs for its requests. `../DESIGN.md` describes the model. */

export const bytesPerS = 180e6;
const readSeekS = 0.008;
/** Shorter, since cached writes are sorted. It is also half a rotation. */
const writeSeekS = 0.004;
/** The head passes over a gap of up to this size without a seek. */
const gapBytesMax = 2 ** 20;
const cacheBytesMax = 64 * 2 ** 20;
const cachedWritesMax = 4096;

export const noCounts = { busy_s: 0, seeks: 0, flushes: 0, read_bytes: 0, written_bytes: 0 };
export type DiskCounts = typeof noCounts;

export class DiskModel {
  readonly counts = { ...noCounts };
  private head = 0;
  private readonly cached: { readonly start: number; end: number }[] = [];
  private cachedBytes = 0;

  read(start: number, bytes: number): void {
    this.pass(start, start + bytes, readSeekS);
    this.counts.busy_s += bytes / bytesPerS;
    this.counts.read_bytes += bytes;
  }

  /** The transfer counts now, and the seek when the cache is emptied. */
  write(start: number, bytes: number): void {
    const last = this.cached.at(-1);
    if (last?.end === start) last.end += bytes;
    else this.cached.push({ start, end: start + bytes });
    this.counts.busy_s += bytes / bytesPerS;
    this.counts.written_bytes += bytes;
    this.cachedBytes += bytes;
    if (this.cachedBytes >= cacheBytesMax || this.cached.length >= cachedWritesMax)
      this.emptyCache();
  }

  flush(): void {
    this.counts.flushes++;
    if (this.cached.length > 0) this.emptyCache();
  }

  private emptyCache(): void {
    this.counts.busy_s += writeSeekS;
    for (const { start, end } of this.cached.splice(0).sort((a, b) => a.start - b.start))
      this.pass(start, end, writeSeekS);
    this.cachedBytes = 0;
  }

  private pass(start: number, end: number, seekS: number): void {
    const gap = start - this.head;
    const isSeek = gap < 0 || gap > gapBytesMax;
    this.counts.busy_s += isSeek ? seekS : gap / bytesPerS;
    if (isSeek) this.counts.seeks++;
    this.head = end;
  }
}
