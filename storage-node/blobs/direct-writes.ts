/** Direct I/O for blob files, with one aligned copy for all local replicas (DESIGN.md). */
import { assert, type DiskFile } from '#common';
import { totalLength } from '../checks.ts';
import { BlockImage } from './block-image.ts';
import { DirectBackoff } from './direct-backoff.ts';

/** An extent of a blob file. It is block-aligned, except at the end of the file. */
export interface BlobFileExtent {
  /** Builds the bytes before the chunks. Skipped if another replica has built them. */
  readonly header?: () => Buffer;
  /** The chunks must not change until `release`. */
  readonly chunks: readonly Buffer[];
  readonly position: number;
  /** The blob's final or expected length. */
  readonly blobBytes: number;
  /** Contains the blob's ID and checksums, so equal names imply equal bytes. */
  readonly name: string;
}

export interface PreparedWrite {
  /** With `isSynced`, the bytes are durable on return. */
  write(file: DiskFile, how: { readonly isSynced: boolean }): Promise<void>;
  /** Call once, after the last write has ended. */
  release(): void;
}

export class DirectWrites {
  readonly bytesMin: number;
  private readonly backoff = new DirectBackoff();

  constructor(bytesMin: number) {
    this.bytesMin = bytesMin;
  }

  /** Call before any await: replicas share the memory only while they hold it concurrently. */
  prepare(stretch: BlobFileExtent): PreparedWrite {
    const { position, blobBytes } = stretch;
    const isDirect = blobBytes >= this.bytesMin && this.backoff.shouldTry();
    const shared = isDirect ? shareImage(stretch) : undefined;
    return {
      write: async (file, how) => {
        if (shared !== undefined) {
          const { pieces } = shared.image;
          const written = await file.writeDirect(pieces, position, how);
          if (written === totalLength(pieces)) return;
          if (written === 0) this.backoff.noteRefusal();
        }
        const chunks = bytesOf(stretch);
        await (how.isSynced ? file.writeSynced(chunks, position) : file.write(chunks, position));
      },
      release: () => {
        // Invariant: an image returns to the pool once, after its last write.
        assert(shared === undefined || shared.users > 0, 'an image is released once by each user');
        if (shared === undefined || --shared.users > 0) return;
        if (images.get(stretch.name) === shared) images.delete(stretch.name);
        shared.image.release();
      },
    };
  }
}

function bytesOf({ header, chunks }: BlobFileExtent): readonly Buffer[] {
  return header === undefined ? chunks : [header(), ...chunks];
}

interface SharedImage {
  readonly image: BlockImage;
  readonly chunks: readonly Buffer[];
  users: number;
}

const images = new Map<string, SharedImage>();

/** Undefined if aligned memory is exhausted. */
function shareImage(stretch: BlobFileExtent): SharedImage | undefined {
  const { name, chunks } = stretch;
  const known = images.get(name);
  // Never write from another caller's memory, which it reuses once its own write has ended.
  if (known !== undefined && (!known.image.isInPlace || areSame(known.chunks, chunks))) {
    known.users += 1;
    return known;
  }
  const image = BlockImage.of(bytesOf(stretch));
  if (image === undefined) return undefined;
  const shared = { image, chunks: chunks.slice(), users: 1 };
  images.set(name, shared);
  return shared;
}

function areSame(some: readonly Buffer[], others: readonly Buffer[]): boolean {
  return (
    some.length === others.length &&
    some.every(({ buffer, byteOffset, length }, at) => {
      const other = others[at];
      return buffer === other?.buffer && byteOffset === other.byteOffset && length === other.length;
    })
  );
}
