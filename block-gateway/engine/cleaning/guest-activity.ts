/** What the guest is doing: whether it writes or scans, and which ranges it has read in order. */
import type { EngineContext } from '../context.ts';
import type { Writer } from '../writer.ts';

/** A guest is quiet while it writes less than this share of a segment in each window. */
const quietShare = 1 / 64;
const quietWindows = 2;
/** A guest that scans without end gets this many windows to itself. */
const scanWindowsMax = 30;
const rangesMax = 65_536;

type Counters = Pick<Writer, 'writtenBytes' | 'absorbedBytes'>;

export class GuestActivity {
  private readonly context: EngineContext;
  private readonly writer: Counters;
  private window: Counters & { readonly sinceMs: number };
  private busyMs: number;
  private absorbs = false;
  private scan = { sinceMs: 0, lastMs: Number.NEGATIVE_INFINITY, bytes: 0 };
  /** How often each range was read in order, in fractions of the range. */
  private readonly scans = new Map<number, number>();
  /** The ranges that were read again since they were last looked at. */
  readonly scanned = new Set<number>();

  constructor(context: EngineContext, writer: Counters) {
    this.context = context;
    this.writer = writer;
    this.busyMs = context.clock.monotonicMs();
    this.window = { writtenBytes: 0, absorbedBytes: 0, sinceMs: this.busyMs };
  }

  private get windowMs(): number {
    return this.context.settings.idleSealMs;
  }

  /** Call before the getters. */
  sample(): void {
    const { clock, settings } = this.context;
    const nowMs = clock.monotonicMs();
    const { writtenBytes, absorbedBytes } = this.writer;
    const written = writtenBytes - this.window.writtenBytes;
    const windows = Math.max(1, (nowMs - this.window.sinceMs) / this.windowMs);
    const isBusy = written > windows * settings.segmentBytes * quietShare;
    if (isBusy) this.busyMs = nowMs;
    if (isBusy) this.absorbs = absorbedBytes - this.window.absorbedBytes > written / 2;
    if (isBusy || windows > 1) this.window = { writtenBytes, absorbedBytes, sinceMs: nowMs };
  }

  get isQuiet(): boolean {
    return this.context.clock.monotonicMs() - this.busyMs >= quietWindows * this.windowMs;
  }

  /** Whether most of the guest's last writes overwrote data that was still in memory. */
  get isAbsorbed(): boolean {
    return this.absorbs && !this.isQuiet;
  }

  /** Whether the guest is in a sequential read that the cleaner should leave alone. */
  get isScanning(): boolean {
    const { clock, settings } = this.context;
    const { sinceMs, lastMs, bytes } = this.scan;
    const nowMs = clock.monotonicMs();
    const windows = (nowMs - sinceMs) / this.windowMs;
    const isFast = bytes >= (windows * settings.segmentBytes) / 2;
    return nowMs - lastMs < this.windowMs && windows < scanWindowsMax && isFast;
  }

  /** Records a range that is read ahead. */
  noteScan(offset: number, length: number): void {
    const nowMs = this.context.clock.monotonicMs();
    if (nowMs - this.scan.lastMs >= this.windowMs)
      this.scan = { sinceMs: nowMs, lastMs: nowMs, bytes: 0 };
    this.scan.lastMs = nowMs;
    this.scan.bytes += length;
    const rangeBytes = this.context.settings.segmentBytes;
    for (let at = offset; at < offset + length;) {
      const range = Math.floor(at / rangeBytes);
      const end = Math.min(offset + length, (range + 1) * rangeBytes);
      this.addScan(range, (end - at) / rangeBytes);
      at = end;
    }
  }

  private addScan(range: number, share: number): void {
    if (this.scans.size >= rangesMax) {
      this.scans.clear();
      this.scanned.clear();
    }
    const before = this.scansOf(range);
    this.scans.set(range, before + share);
    if (Math.round(before + share) > Math.round(before)) this.scanned.add(range);
  }

  scansOf(range: number): number {
    return this.scans.get(range) ?? 0;
  }

  /** Called when the range is in order. */
  forget(range: number): void {
    this.scans.delete(range);
  }
}
