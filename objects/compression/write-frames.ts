/** Stores a blob in compressed form, whole or as a stream. */
import type { Buffer } from 'node:buffer';
import type { BlobOptions, Blobs, ClusterBlobWriter } from '#quorum';
import { blobBytesMax } from '#wire';
import type { BodyBlob } from '../rows/object-row.ts';
import { FramePacker } from './frame-packer.ts';
import { overheadOf } from './frames.ts';
import { lengthOf, shareMax, shrinks } from './shrink.ts';

/** What a body needs of the writer of one blob, compressed or not. */
export interface BodyBlobWriter extends Pick<ClusterBlobWriter, 'isFast' | 'append' | 'abort'> {
  /** The most that `append` may take now. */
  readonly roomBytes?: number;
  commit(): Promise<BodyBlob>;
}

/** Devices allocate pages of 4 KiB, so less data would save little. */
const compressedBytesMin = 16_384;
const payloadBytesMax = blobBytesMax - overheadOf(blobBytesMax);

export const isWorthCompressing = (chunks: readonly Buffer[]): boolean =>
  lengthOf(chunks) >= compressedBytesMin && shrinks(chunks);

/** Like `Blobs.put`, and compresses the blob if that pays. */
export async function putCompressed(
  blobs: Pick<Blobs, 'put'>,
  chunks: readonly Buffer[],
  options: BlobOptions,
): Promise<BodyBlob> {
  if (!isWorthCompressing(chunks)) return await blobs.put(chunks, options);
  const [packed, length] = [packFrames(chunks), lengthOf(chunks)];
  if (packed.length > length * shareMax) return await blobs.put(chunks, options);
  const { onReleased, ...others } = options;
  onReleased?.('free');
  const { id } = await blobs.put([packed], others);
  return { id, length, storedLength: packed.length };
}

export function packFrames(chunks: readonly Buffer[]): Buffer {
  const packer = new FramePacker();
  packer.add(chunks);
  packer.end();
  return packer.drain();
}

/** `options.lengthHint` is the length of the original bytes. */
export class FrameWriter implements BodyBlobWriter {
  private readonly blobs: Pick<Blobs, 'open'>;
  private readonly options: BlobOptions;
  private readonly packer = new FramePacker();
  private writer: ClusterBlobWriter | undefined;

  constructor(blobs: Pick<Blobs, 'open'>, options: BlobOptions) {
    this.blobs = blobs;
    this.options = options;
  }

  /** If hardly any frame shrinks, the headers and the index must still fit into the blob. */
  get roomBytes(): number {
    return payloadBytesMax - this.packer.payloadBytes;
  }

  async append(chunks: readonly Buffer[], onReleased?: () => void): Promise<void> {
    this.packer.add(chunks);
    onReleased?.();
    await this.send();
  }

  /** Nobody aborts a writer that is committing, so a failed commit aborts the blob itself. */
  async commit(): Promise<BodyBlob> {
    this.packer.end();
    const writer = await this.send().catch(async (error: unknown) => {
      await this.abort();
      throw error;
    });
    const { id, length: storedLength } = await writer.commit();
    return { id, length: this.packer.length, storedLength };
  }

  async abort(): Promise<void> {
    await this.writer?.abort();
  }

  private async send(): Promise<ClusterBlobWriter> {
    const packed = this.packer.drain();
    this.writer ??= await this.blobs.open(this.expected());
    if (packed.length > 0) await this.writer.append([packed]);
    return this.writer;
  }

  /**
   * A device picks a used file by the hint, and a file for the original length would save nothing.
   */
  private expected(): BlobOptions {
    const { options, packer } = this;
    if (options.lengthHint === undefined) return options;
    const share = packer.payloadBytes / packer.length;
    return { ...options, lengthHint: Math.ceil(options.lengthHint * share) };
  }
}
