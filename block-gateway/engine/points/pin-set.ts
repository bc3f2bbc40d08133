/**
 * Decides which segments and checkpoints are still needed by pins. The rows of snapshots, clones
 * and readers are pins, and so is each base of the history. With retention, the present base is a
 * pin without an end, until the volume has not been written for the retention period.
 *
 * Segments are numbered in write order, and a dead segment never becomes live again (for reverts
 * see `recovery.ts`). A segment `b` found dead at boundary `d` can therefore belong only to a pin
 * at boundary n with b < n ≤ d. Reading a pin replays all segments from its checkpoint at boundary
 * c, so the rule is b < n and c < d. A pin thus needs no list of segments.
 */
import {
  baseSinceUs,
  type CheckpointRef,
  type Manifest,
  manifestsOf,
  nextSegmentOf,
  type VolumeHead,
} from '../head/head.ts';
import type { Pin } from './pin-rows.ts';

/** The death of a segment that is still live. */
export const never = Number.MAX_SAFE_INTEGER;

export class PinSet {
  private readonly pins = new Map<string, Pin>();
  private rows = new Spans([]);
  private history = new Spans([]);
  /** Set while the volume has retention. */
  private retaining: VolumeHead | undefined;
  /** The time of the guest's last write. Until the volume is open, the time is unknown. */
  writtenUs = Number.POSITIVE_INFINITY;
  /** A time that has certainly passed. */
  passedUs = 0;
  private queue: Promise<unknown> = Promise.resolve();

  constructor(pins: Iterable<Pin>) {
    for (const pin of pins) this.pins.set(pin.id, pin);
    this.sort();
  }

  get count(): number {
    return this.pins.size;
  }

  /** The results are cached copies, and may be older than the rows. */
  where(matches: (pin: Pin) => boolean): readonly Pin[] {
    return [...this.pins.values()].filter(matches);
  }

  add(pin: Pin): void {
    this.pins.set(pin.id, pin);
    this.sort();
  }

  drop(id: string): void {
    this.pins.delete(id);
    this.sort();
  }

  get(id: string): Pin | undefined {
    return this.pins.get(id);
  }

  /** Call after each change of the head. */
  noteHead(head: VolumeHead): void {
    this.history = new Spans((head.history ?? []).map(spanOf));
    this.retaining = (head.retentionS ?? 0) > 0 ? head : undefined;
  }

  /** When the pin of the present base expires, unless the guest writes. Needs retention. */
  get baseExpiryUs(): number | undefined {
    const head = this.retaining;
    return head && this.unchangedSinceUs(head) + (head.retentionS ?? 0) * 1e6;
  }

  /** Whether the volume has retention, and every time within it has the present content. */
  get isBaseExpired(): boolean {
    return (this.baseExpiryUs ?? never) <= this.passedUs;
  }

  /** Whether the present base is a pin. */
  get keepsBase(): boolean {
    return this.retaining !== undefined && !this.isBaseExpired;
  }

  unchangedSinceUs(head: VolumeHead): number {
    return Math.max(this.writtenUs, baseSinceUs(head), head.keptSinceUs ?? 0);
  }

  /** Whether any pin needs a segment that died at boundary `death`. */
  needsSegment(number: number, death: number): boolean {
    if (this.keepsBase && (this.retaining?.checkpoint?.next ?? 0) < death) return true;
    return this.history.has(number, death) || this.pinned(number, death);
  }

  /** Like `needsSegment`, but ignores the pins of the retention. */
  pinned(number: number, death: number): boolean {
    return this.rows.has(number, death);
  }

  /** Whether a row or a base of the history ends before this boundary. */
  hasOlderThan(border: number): boolean {
    return Math.min(this.rows.oldest, this.history.oldest) < border;
  }

  needsCheckpoint(checkpoint: CheckpointRef): boolean {
    for (const pin of this.pins.values())
      if (pin.checkpoint !== undefined && sameCheckpoint(pin.checkpoint, checkpoint)) return true;
    return false;
  }

  /** Serializes all work that changes the pins or relies on them. */
  exclusive<T>(work: () => Promise<T>): Promise<T> {
    const run = this.queue.then(work);
    this.queue = run.catch(() => undefined);
    return run;
  }

  private sort(): void {
    this.rows = new Spans([...this.pins.values()]);
  }
}

type Span = Pick<Pin, 'border' | 'checkpoint'>;

const spanOf = (base: Manifest): Span => ({ ...base, border: nextSegmentOf(base) });

class Spans {
  /** The boundaries, ascending, and the lowest checkpoint of that pin and all later pins. */
  private readonly borders: number[];
  private readonly bases: number[];

  constructor(spans: readonly Span[]) {
    const sorted = spans.toSorted((a, b) => a.border - b.border);
    this.borders = sorted.map(({ border }) => border);
    this.bases = sorted.map(({ checkpoint }) => checkpoint?.next ?? 0);
    for (let at = this.bases.length - 2; at >= 0; at--)
      this.bases[at] = Math.min(this.bases[at] ?? 0, this.bases[at + 1] ?? 0);
  }

  get oldest(): number {
    return this.borders[0] ?? never;
  }

  has(number: number, death: number): boolean {
    const { borders, bases } = this;
    let low = 0;
    let high = borders.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((borders[middle] ?? 0) <= number) low = middle + 1;
      else high = middle;
    }
    return (bases[low] ?? Number.POSITIVE_INFINITY) < death;
  }
}

export function sameCheckpoint(a: CheckpointRef, b: CheckpointRef): boolean {
  return a.volume === b.volume && a.epoch === b.epoch && a.serial === b.serial;
}

/** Whether the head's base, history or abandoned content references the checkpoint. */
export function headNeeds(head: VolumeHead, checkpoint: CheckpointRef): boolean {
  return manifestsOf(head).some(
    ({ checkpoint: own }) => own !== undefined && sameCheckpoint(own, checkpoint),
  );
}
