/**
 * Direct I/O for blob files (decision 21). The data is copied to aligned memory once for all replicas of this process, and zero-padded to a block.
 * Anything that the file system does not accept that way falls back to buffered I/O.
 */
import { type DiskFile, directBlockBytes } from '#common';
import { totalLength } from '../checks.ts';
import { givePieces, pieceBytes, takePieces } from './aligned-memory.ts';

/** After a file system refused, so many stretches are written the ordinary way before it is asked again. */
const restStretches = 100;

/** Bytes of a blob's file. It begins with a block, and ends with one unless the file ends there. */
export interface Stretch {
  readonly chunks: readonly Buffer[];
  readonly position: number;
  /** How long the blob is, or is going to be. */
  readonly blobBytes: number;
  /** Stretches of the same name have the same bytes: it holds the blob's id and checksums. */
  readonly name: string;
}

export interface Ready {
  /** With `isSynced` the bytes are safe afterwards. */
  write(file: DiskFile, how: { readonly isSynced: boolean }): Promise<void>;
  /** To be called once, when nothing is being written any more. */
  release(): void;
}

export class DirectWrites {
  private readonly bytesMin: number;
  private restLeft = 0;

  /** Blobs that are shorter are written through the page cache. */
  constructor(bytesMin: number) {
    this.bytesMin = bytesMin;
  }

  /** To be called before any wait: replicas share the memory only while they hold it at the same time. */
  prepare(stretch: Stretch): Ready {
    const { chunks, position } = stretch;
    const image = this.isWorthIt(stretch) ? imageOf(stretch) : undefined;
    return {
      write: async (file, how) => {
        if (image !== undefined) {
          const written = await file.writeDirect(image.pieces, position, how);
          if (written === totalLength(image.pieces)) return;
          if (written === 0) this.restLeft = restStretches;
        }
        await (how.isSynced ? file.writeSynced(chunks, position) : file.write(chunks, position));
      },
      release: () => image?.release(),
    };
  }

  private isWorthIt({ blobBytes }: Stretch): boolean {
    if (blobBytes < this.bytesMin) return false;
    if (this.restLeft === 0) return true;
    this.restLeft -= 1;
    return false;
  }
}

class Image {
  readonly pieces: readonly Buffer[];
  private readonly taken: readonly Buffer[];
  private readonly name: string;
  private users = 0;

  constructor(name: string, taken: readonly Buffer[], pieces: readonly Buffer[]) {
    this.name = name;
    this.taken = taken;
    this.pieces = pieces;
  }

  use(): this {
    this.users += 1;
    return this;
  }

  release(): void {
    this.users -= 1;
    if (this.users > 0) return;
    images.delete(this.name);
    givePieces(this.taken);
  }
}

/** Those that somebody holds, by the names of their stretches. */
const images = new Map<string, Image>();

/** Undefined when there is no memory for it now. */
function imageOf({ name, chunks }: Stretch): Image | undefined {
  const known = images.get(name);
  if (known !== undefined) return known.use();
  const taken = takePieces(totalLength(chunks));
  if (taken === undefined) return undefined;
  const image = new Image(name, taken, fill(taken, chunks));
  images.set(name, image);
  return image.use();
}

/** Returns what is to be written: the last piece ends with its last block. */
function fill(pieces: readonly Buffer[], chunks: readonly Buffer[]): Buffer[] {
  let at = 0;
  for (const chunk of chunks)
    for (let from = 0; from < chunk.length; ) {
      const piece = pieces[Math.floor(at / pieceBytes)];
      if (piece === undefined) throw new RangeError('The pieces are too short');
      const copied = chunk.copy(piece, at % pieceBytes, from);
      from += copied;
      at += copied;
    }
  const end = Math.ceil(at / directBlockBytes) * directBlockBytes;
  const last = pieces.at(-1);
  const before = (pieces.length - 1) * pieceBytes;
  if (last === undefined) return [];
  last.fill(0, at - before, end - before);
  return [...pieces.slice(0, -1), last.subarray(0, end - before)];
}
