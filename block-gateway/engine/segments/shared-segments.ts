/**
 * Segment buffers in shared memory, so that acknowledged but unflushed writes survive a process
 * crash.
 *
 * A marker file exists while all of an open volume's unstored writes are in shared memory. It is
 * deleted before any of those records, so a marker found after a crash proves that they are
 * complete.
 */
import { Failure, type KeptMemory, type Logger } from '#common';
import { volumeIdBytes } from '../encoding.ts';
import {
  decodeSharedRecord,
  peekSharedRecord,
  SharedRecord,
  sharedDataAt,
} from '../head/shared-record.ts';
import type { LoggedSegment, LogLabel } from '../log/log-format.ts';
import { pageBytes, segmentBytesMax } from '../units.ts';
import type { SegmentMemory } from './buffers.ts';
import { memoryBytesFor } from './segment-buffer.ts';

export interface ThreadNumber {
  readonly self: number;
  readonly count: number;
}

export interface SharedSegmentsOptions {
  /** If undefined, unflushed writes are lost when the process dies. */
  readonly memory: KeptMemory | undefined;
  /** Threads share the memory. The main thread adopts what any thread of a dead process left. */
  readonly thread?: ThreadNumber | undefined;
  readonly segmentBytes: number;
  /** The longest in-place overwrite. */
  readonly draftBytes: number;
  readonly log: Logger;
}

interface NamedRecord {
  readonly name: string;
  readonly record: SharedRecord;
}

const recordName = /^segment-(\d+)$/;

export class SharedSegments implements SegmentMemory {
  private readonly options: SharedSegmentsOptions;
  private readonly records = new WeakMap<Buffer, NamedRecord>();
  /** Names of the records of this process. */
  private readonly own = new Set<string>();
  /** Records that earlier processes left. */
  private readonly left = new Map<string, LogLabel>();
  private readonly markers = new Set<string>();
  /** Each thread uses the numbers that equal its thread number, modulo the number of threads. */
  private nextName: number;
  private readonly nameStep: number;
  private isShort = false;
  /** Whether some segments are in private memory. */
  private isPartial: boolean;
  /** Stages an overwrite, which a kill could tear, as the segment after the newest. */
  readonly draft: SharedRecord | undefined;

  constructor(options: SharedSegmentsOptions) {
    this.options = options;
    this.isPartial = options.memory === undefined;
    const names = options.memory?.list() ?? [];
    const { self, count } = options.thread ?? { self: 0, count: 1 };
    const last = Math.max(0, ...names.map((name) => Number(recordName.exec(name)?.[1] ?? 0)));
    this.nextName = last - (last % count) + count + self;
    this.nameStep = count;
    if (self === 0) {
      for (const name of names) if (!recordName.test(name)) this.markers.add(name);
      for (const name of names) if (recordName.test(name)) this.find(name);
    }
    this.draft = this.makeRecord(options.draftBytes)?.record;
  }

  /** Whether the next process would find the unflushed writes. */
  get survivesCrash(): boolean {
    const { memory } = this.options;
    return !this.isPartial && memory?.outlivesProcess === true && !memory.isLost;
  }

  private find(name: string): void {
    const { memory } = this.options;
    const first = Buffer.alloc(pageBytes);
    const got = memory?.read(name, first, 0) ?? 0;
    const label = peekSharedRecord(first.subarray(0, got));
    if (label !== undefined && this.markers.has(markerOf(label))) this.left.set(name, label);
    else memory?.remove(name);
  }

  /** Falls back to private memory if shared memory is lost, or if it is full and `must` is set. */
  make(must: boolean): Buffer | undefined {
    const { segmentBytes, memory, log } = this.options;
    const created = this.makeRecord(segmentBytes);
    if (created !== undefined) return created.record.data;
    if (memory !== undefined) {
      if (!this.isShort)
        log.warn(
          { isLost: memory.isLost },
          'shared memory is unavailable; unflushed writes will be lost if this process is killed',
        );
      this.isShort = true;
      if (!must && !memory.isLost) return undefined;
      this.isPartial = true;
      for (const marker of this.markers) this.removeMarker(marker);
    }
    // V8 does not count a SharedArrayBuffer. Other buffers cause a full GC every 64 MiB.
    return Buffer.from(new SharedArrayBuffer(memoryBytesFor(segmentBytes)));
  }

  /** A buffer outside the pool. Undefined if it would be the only buffer in private memory. */
  makeSpare(dataBytes: number): Buffer | undefined {
    const created = this.makeRecord(dataBytes)?.record.data;
    return created ?? (this.isPartial ? Buffer.alloc(memoryBytesFor(dataBytes)) : undefined);
  }

  private makeRecord(dataBytes: number): NamedRecord | undefined {
    const name = `segment-${this.nextName}`;
    this.nextName += this.nameStep;
    const memory = this.options.memory?.make(name, sharedDataAt + memoryBytesFor(dataBytes));
    if (memory === undefined) return undefined;
    const created = { name, record: new SharedRecord(memory) };
    this.records.set(created.record.data, created);
    this.own.add(name);
    return created;
  }

  drop(buffer: Buffer): void {
    const created = this.records.get(buffer);
    if (created !== undefined) this.remove(created.name);
  }

  recordOf(buffer: Buffer): SharedRecord | undefined {
    return this.records.get(buffer)?.record;
  }

  /** Creates the volume's marker, unless some buffers are in private memory. */
  opened(volumeId: string, epoch: number): void {
    const marker = markerOf({ volume: hexOf(volumeId), epoch });
    if (this.isPartial || this.options.memory?.make(marker, 0) === undefined) return;
    this.markers.add(marker);
  }

  /** Deletes the marker, after which the volume's records may be reused. */
  closed(volumeId: string, epoch: number): void {
    this.removeMarker(markerOf({ volume: hexOf(volumeId), epoch }));
  }

  private removeMarker(marker: string): void {
    if (this.markers.delete(marker)) this.options.memory?.remove(marker);
  }

  /** The segments that a dead process left, by number. Undefined without a marker. */
  leftOf(volumeId: string, epoch: number): ReadonlyMap<number, () => LoggedSegment> | undefined {
    const volume = hexOf(volumeId);
    if (!this.markers.has(markerOf({ volume, epoch }))) return undefined;
    const segments = new Map<number, () => LoggedSegment>();
    for (const [name, label] of this.left)
      if (label.volume === volume && label.epoch === epoch)
        segments.set(label.number, () => this.read(name));
    return segments;
  }

  private read(name: string): LoggedSegment {
    // The previous process may have had a larger `segmentBytes`.
    const whole = Buffer.allocUnsafeSlow(sharedDataAt + memoryBytesFor(segmentBytesMax));
    const got = this.options.memory?.read(name, whole, 0) ?? 0;
    const segment = decodeSharedRecord(whole.subarray(0, got));
    if (segment !== undefined) return segment;
    const message = 'Shared memory changed during volume recovery. Report this as a bug';
    throw new Failure('bug', 'memory-changed', message);
  }

  /** The IDs of the volumes that have a marker, in hexadecimal. */
  claimants(): ReadonlySet<string> {
    return new Set([...this.markers].map((marker) => marker.split('-')[1] ?? ''));
  }

  /** Deletes the volume's markers and leftover records, except those of `exceptEpoch`. */
  release(volume: string, exceptEpoch?: number): void {
    // Markers go first: recovery ignores records without a marker.
    for (const marker of this.markers)
      if (
        marker.startsWith(`open-${volume}-`) &&
        marker !== markerOf({ volume, epoch: exceptEpoch ?? -1 })
      )
        this.removeMarker(marker);
    for (const [name, label] of this.left) {
      if (label.volume !== volume || label.epoch === exceptEpoch) continue;
      this.left.delete(name);
      this.remove(name);
    }
  }

  private remove(name: string): void {
    this.own.delete(name);
    this.options.memory?.remove(name);
  }

  /** Leaves the records in place while any marker exists: a later recovery needs them. */
  close(): void {
    const { memory } = this.options;
    if (this.markers.size === 0) for (const name of this.own) memory?.remove(name);
    memory?.close();
  }
}

function hexOf(volumeId: string): string {
  return volumeIdBytes(volumeId).toString('hex');
}

function markerOf({ volume, epoch }: { readonly volume: string; readonly epoch: number }): string {
  return `open-${volume}-${epoch}`;
}
