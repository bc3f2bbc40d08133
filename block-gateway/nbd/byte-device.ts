/** Adapts a sector device to unaligned requests, by atomic read-modify-write (`patch`). */
import { sectorBytes } from '../engine/units.ts';
import type { NbdDevice, Reservation } from './exports.ts';

interface Run {
  readonly bytes: number;
}

interface Part {
  readonly offset: number;
  readonly bytes: number;
  /** Whether the part consists of whole sectors. */
  readonly whole: boolean;
}

const zeros = Buffer.alloc(sectorBytes);

export class ByteDevice implements NbdDevice {
  private readonly device: NbdDevice;

  constructor(device: NbdDevice) {
    this.device = device;
  }

  get sizeBytes(): number {
    return this.device.sizeBytes;
  }

  readNow(offset: number, length: number, target: Buffer, at: number): boolean {
    return isWhole(offset, length) && this.device.readNow(offset, length, target, at);
  }

  async read(offset: number, length: number, target: Buffer, at: number): Promise<void> {
    if (isWhole(offset, length)) return await this.device.read(offset, length, target, at);
    for (const part of partsOf(offset, length)) {
      const to = at + part.offset - offset;
      if (part.whole) await this.device.read(part.offset, part.bytes, target, to);
      else await this.readPart(part, target, to);
    }
  }

  private async readPart({ offset, bytes }: Part, target: Buffer, at: number): Promise<void> {
    const sector = Buffer.alloc(sectorBytes);
    const within = offset % sectorBytes;
    await this.device.read(offset - within, sectorBytes, sector, 0);
    sector.copy(target, at, within, within + bytes);
  }

  writeNow(offset: number, source: Buffer, from: number, length: number): boolean {
    return isWhole(offset, length) && this.device.writeNow(offset, source, from, length);
  }

  async write(offset: number, source: Buffer, from: number, length: number): Promise<void> {
    if (isWhole(offset, length)) return await this.device.write(offset, source, from, length);
    for (const part of partsOf(offset, length)) {
      const at = from + part.offset - offset;
      if (part.whole) await this.device.write(part.offset, source, at, part.bytes);
      else await this.device.patch(part.offset, source, at, part.bytes);
    }
  }

  reserve(offset: number, length: number, onRevoked: () => void): Reservation | undefined {
    return isWhole(offset, length) ? this.device.reserve?.(offset, length, onRevoked) : undefined;
  }

  patch(offset: number, source: Buffer, from: number, length: number): Promise<void> {
    return this.device.patch(offset, source, from, length);
  }

  zeroNow(offset: number, length: number): boolean {
    return isWhole(offset, length) && this.device.zeroNow(offset, length);
  }

  async zero(offset: number, length: number): Promise<void> {
    if (isWhole(offset, length)) return await this.device.zero(offset, length);
    for (const part of partsOf(offset, length)) {
      if (part.whole) await this.device.zero(part.offset, part.bytes);
      else await this.device.patch(part.offset, zeros, 0, part.bytes);
    }
  }

  flush(): Promise<void> {
    return this.device.flush();
  }

  prefetch(offset: number, length: number): void {
    const { start, bytes } = enclosingSectors(offset, length);
    this.device.prefetch(start, bytes);
  }

  isHole(offset: number, length: number): boolean {
    const { start, bytes } = enclosingSectors(offset, length);
    return this.device.isHole(start, bytes);
  }

  allocation(offset: number, length: number, runsMax: number) {
    const { start, bytes } = enclosingSectors(offset, length);
    return trimRuns(this.device.allocation(start, bytes, runsMax), offset - start, length);
  }
}

function isWhole(offset: number, length: number): boolean {
  return offset % sectorBytes === 0 && length % sectorBytes === 0;
}

/** The range, extended to sector boundaries. */
export function enclosingSectors(offset: number, length: number) {
  const start = offset - (offset % sectorBytes);
  const end = Math.ceil((offset + length) / sectorBytes) * sectorBytes;
  return { start, bytes: end - start };
}

/** Trims the runs to `length` bytes, starting at `skip`. */
export function trimRuns<T extends Run>(runs: readonly T[], skip: number, length: number): T[] {
  const cut: T[] = [];
  let at = -skip;
  for (const run of runs) {
    const from = Math.max(0, at);
    at += run.bytes;
    const bytes = Math.min(at, length) - from;
    if (bytes > 0) cut.push({ ...run, bytes });
  }
  return cut;
}

function* partsOf(offset: number, length: number): Iterable<Part> {
  const end = offset + length;
  for (let at = offset; at < end;) {
    const left = end - at;
    const whole = at % sectorBytes === 0 && left >= sectorBytes;
    const bytes = whole
      ? left - (left % sectorBytes)
      : Math.min(left, sectorBytes - (at % sectorBytes));
    yield { offset: at, bytes, whole };
    at += bytes;
  }
}
