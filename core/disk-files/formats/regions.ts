/** Captures bounded byte ranges of a stream for a format's checker. */
import { Failure } from '#common';

const regionBytesMax = 1024 * 1024;

interface Region {
  readonly offset: number;
  readonly bytes: Buffer;
  filled: number;
}

export class Regions {
  private readonly regions = new Map<string, Region>();
  private at = 0;

  /** The offset of the next byte in the stream. */
  get position(): number {
    return this.at;
  }

  /** Invariant: the region has not begun yet, or its start is in `replay`, the retained bytes. */
  capture(name: string, offset: number, length: number, replay?: Buffer): void {
    assertInspectorInvariant(length <= regionBytesMax && length >= 0 && !this.regions.has(name));
    const region = { offset, bytes: Buffer.alloc(length), filled: 0 };
    if (offset < this.at) {
      assertInspectorInvariant(
        replay !== undefined && replay.length >= Math.min(this.at, offset + length),
      );
      region.filled = replay.copy(region.bytes, 0, offset, Math.min(this.at, offset + length));
    }
    this.regions.set(name, region);
  }

  feed(chunk: Buffer): void {
    for (const region of this.regions.values()) {
      const from = region.offset + region.filled - this.at;
      const missing = region.bytes.length - region.filled;
      if (missing === 0 || from >= chunk.length) continue;
      region.filled += chunk.copy(region.bytes, region.filled, from, from + missing);
    }
    this.at += chunk.length;
  }

  /** Undefined until the region is complete. */
  find(name: string): Buffer | undefined {
    const region = this.regions.get(name);
    return region !== undefined && region.filled === region.bytes.length ? region.bytes : undefined;
  }

  soFar(name: string): Buffer {
    const region = this.regions.get(name);
    return region === undefined ? Buffer.alloc(0) : region.bytes.subarray(0, region.filled);
  }

  has(name: string): boolean {
    return this.regions.has(name);
  }
}

/** Asserts an invariant of the inspectors. If it fails, the file is not trusted. */
function assertInspectorInvariant(fact: boolean): asserts fact {
  if (!fact)
    throw new Failure(
      'bug',
      'inspector-broken',
      'The image inspector reached an inconsistent state. Report this as a bug',
    );
}
