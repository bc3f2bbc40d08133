/**
 * Direct I/O for blob files (decision 21). What has to be copied to aligned memory is copied once for all replicas of this thread.
 * Anything that the file system does not accept that way falls back to buffered I/O.
 */
import { assert, type DiskFile } from '#common';
import { totalLength } from '../checks.ts';
import { BlockImage } from './block-image.ts';
import { DirectBackoff } from './direct-backoff.ts';

/** Bytes of a blob's file. It begins with a block, and ends with one unless the file ends there. */
export interface Stretch {
  /** Makes what precedes the chunks; called only when no other replica has. */
  readonly header?: () => Buffer;
  /** They must not change until `release`. */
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
  private readonly backoff = new DirectBackoff();

  /** Blobs that are shorter are written through the page cache. */
  constructor(bytesMin: number) {
    this.bytesMin = bytesMin;
  }

  /** To be called before any wait: replicas share the memory only while they hold it at the same time. */
  prepare(stretch: Stretch): Ready {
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

function bytesOf({ header, chunks }: Stretch): readonly Buffer[] {
  return header === undefined ? chunks : [header(), ...chunks];
}

interface SharedImage {
  readonly image: BlockImage;
  readonly chunks: readonly Buffer[];
  users: number;
}

/** Those that somebody holds, by the names of their stretches. */
const images = new Map<string, SharedImage>();

/** Undefined when there is no memory for it now. */
function shareImage(stretch: Stretch): SharedImage | undefined {
  const { name, chunks } = stretch;
  const known = images.get(name);
  // Invariant: no write uses another caller's memory, which that caller reuses when its own write has ended.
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
