/**
 * Reused memory that is aligned for direct I/O. Each thread has one pool of slabs, and a slab is
 * divided into pieces of one size. Pieces are lent as in `lent-buffers.ts`, and contain old data of
 * any tenant until they are overwritten. Code that sends them uses `Filling.aligned`.
 *
 * Invariant: a piece is reused only after `giveBack`. The pool refers to a slab only through its
 * free pieces, so a slab whose pieces are never returned is garbage-collected and stops counting
 * against the limit.
 */
import { Buffer } from 'node:buffer';
import { type Lender, lendFor } from '../lent-buffers.ts';
import { type IdleCache, shrinkWhenIdle } from '../work/idle-caches.ts';
import {
  type AllocateRegion,
  allocateRegion,
  hugePageBytes,
  type Region,
} from './aligned-region.ts';
import { poison } from './poison.ts';

interface Slab {
  readonly region: Region;
  pieceBytes: number;
  lentCount: number;
  /** The slab's pieces are not reused any more. */
  isRetired: boolean;
}

interface Piece extends Lender {
  readonly slab: Slab;
  readonly memory: Buffer;
}

const pageBytes = 4096;
/** Ascending; each divides a huge page with little waste. */
const pieceSizes = [512, 128, 64, 32, 24, 16, 12, 8, 6, 4, 3, 2].map(
  (count) => Math.floor(hugePageBytes / count / pageBytes) * pageBytes,
);
/** The small writes of an idle machine must not make a whole huge page resident. */
const hugePieceBytesMin = 65_536;

const alignedBuffers = new WeakSet<ArrayBufferLike>();

export class AlignedPool implements IdleCache {
  /** The size of all slabs that are in use or waiting for the garbage collector. */
  allocatedBytes = 0;
  private readonly bytesMax: number;
  private readonly allocate: AllocateRegion;
  /**
   * The free pieces by size. The last piece returned is reused first, while the processor still
   * caches it.
   */
  private readonly free = new Map<number, Piece[]>();
  private readonly unused = new Set<Slab>();
  private readonly collected = new FinalizationRegistry<number>((bytes) => {
    this.allocatedBytes -= bytes;
  });

  constructor(bytesMax: number, allocate: AllocateRegion = allocateRegion) {
    this.bytesMax = bytesMax;
    this.allocate = allocate;
    shrinkWhenIdle(this);
  }

  /** Lends exactly `bytes`; undefined at the limit. */
  tryTake(bytes: number): Buffer | undefined {
    const size = pieceSizeFor(bytes);
    const piece = this.free.get(size)?.pop() ?? this.divideSlab(size);
    if (piece === undefined) return undefined;
    if (piece.slab.lentCount++ === 0) this.unused.delete(piece.slab);
    return lendFor(piece, piece.memory, 0, bytes);
  }

  /** At the limit it returns ordinary memory, which is not aligned. */
  take(bytes: number): Buffer {
    return this.tryTake(bytes) ?? Buffer.allocUnsafeSlow(bytes);
  }

  shrink(): number {
    let collectableBytes = 0;
    for (const slab of new Set([...this.free.values()].flat().map(({ slab }) => slab))) {
      const { buffer, discard } = slab.region;
      if (slab.lentCount > 0 || discard === undefined) collectableBytes += buffer.byteLength;
      if (slab.lentCount === 0) this.release(slab);
      slab.isRetired = true;
    }
    this.free.clear();
    this.unused.clear();
    return collectableBytes;
  }

  private keep(piece: Piece): void {
    const { slab } = piece;
    poison(piece.memory);
    slab.lentCount -= 1;
    if (!slab.isRetired) this.freeOf(slab.pieceBytes).push(piece);
    if (slab.lentCount > 0) return;
    if (slab.isRetired) this.release(slab);
    else this.unused.add(slab);
  }

  private freeOf(size: number): Piece[] {
    const pieces = this.free.get(size) ?? [];
    if (pieces.length === 0) this.free.set(size, pieces);
    return pieces;
  }

  private divideSlab(size: number): Piece | undefined {
    const bytes = Math.max(size, hugePageBytes);
    const slab = this.reuseSlab(bytes) ?? this.allocateSlab(bytes, size);
    if (slab === undefined) return undefined;
    slab.pieceBytes = size;
    const pieces = this.freeOf(size);
    for (let at = bytes - size; at >= 0; at -= size) {
      const memory = Buffer.from(slab.region.buffer, at, size);
      const piece: Piece = { slab, memory, keep: () => this.keep(piece) };
      pieces.push(piece);
    }
    return pieces.pop();
  }

  /** Leaves each size a slab's worth, or alternating sizes would keep redividing one slab. */
  private reuseSlab(bytes: number): Slab | undefined {
    for (const slab of this.unused) {
      const freeBytes = this.freeOf(slab.pieceBytes).length * slab.pieceBytes;
      if (slab.region.buffer.byteLength === bytes && freeBytes > bytes) return this.withdraw(slab);
    }
    return undefined;
  }

  private allocateSlab(bytes: number, pieceBytes: number): Slab | undefined {
    for (const slab of this.unused)
      if (this.allocatedBytes + bytes > this.bytesMax) this.release(this.withdraw(slab));
    if (this.allocatedBytes + bytes > this.bytesMax) return undefined;
    const region = this.allocate(bytes, pieceBytes >= hugePieceBytesMin);
    if (region === undefined) return undefined;
    this.allocatedBytes += bytes;
    // Not marked as untransferable: Node.js would abort when a thread exits with the buffer.
    markAligned(region.buffer);
    this.collected.register(region.buffer, bytes, region);
    return { region, pieceBytes, lentCount: 0, isRetired: false };
  }

  private withdraw(slab: Slab): Slab {
    const others = this.freeOf(slab.pieceBytes).filter((piece) => piece.slab !== slab);
    this.free.set(slab.pieceBytes, others);
    this.unused.delete(slab);
    return slab;
  }

  private release({ region }: Slab): void {
    region.discard?.();
    this.collected.unregister(region);
    this.allocatedBytes -= region.buffer.byteLength;
  }
}

/** The pool of this thread. It allocates nothing before its first use. */
export const alignedPool = new AlignedPool(256 * 1024 * 1024);

/** Declares that this memory starts on a page boundary, as a mapping does. */
export function markAligned(buffer: ArrayBufferLike): void {
  alignedBuffers.add(buffer);
}

/** Whether the chunk starts on a block boundary of pooled or marked memory. */
export function isAligned(chunk: Uint8Array): boolean {
  return chunk.byteOffset % pageBytes === 0 && alignedBuffers.has(chunk.buffer);
}

function pieceSizeFor(bytes: number): number {
  for (const size of pieceSizes) if (size >= bytes) return size;
  return Math.ceil(bytes / hugePageBytes) * hugePageBytes;
}
