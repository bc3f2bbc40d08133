/** Converts the chunks of one blob into its compressed form. It keeps no chunk beyond a call. */
import { Buffer } from 'node:buffer';
import { blobMagic, frameBytes, frameHeaderBytes, indexEntryBytes, packFrame } from './frames.ts';

export class FramePacker {
  /** The number of original bytes so far. */
  length = 0;
  /** The length of the payloads so far, plus the bytes that wait for their frame to fill. */
  payloadBytes = 0;
  private readonly starts: number[] = [];
  private packedBytes = blobMagic.length;
  private output: Buffer[] = [blobMagic];
  private partial: Buffer | undefined;
  private partialBytes = 0;

  add(chunks: readonly Buffer[]): void {
    for (const chunk of chunks) {
      this.length += chunk.length;
      this.payloadBytes += chunk.length;
      for (let at = 0; at < chunk.length;) at += this.addFrom(chunk, at);
    }
  }

  /** Adds the last frame and the index. */
  end(): void {
    if (this.partialBytes > 0) this.packPartial();
    const index = Buffer.alloc(this.starts.length * indexEntryBytes);
    for (const [number, start] of this.starts.entries())
      index.writeUInt32BE(start, number * indexEntryBytes);
    this.output.push(index);
  }

  /** The blob's bytes since the last call. */
  drain(): Buffer {
    const bytes = Buffer.concat(this.output);
    this.output = [];
    return bytes;
  }

  /** Returns how many bytes of the chunk were used. */
  private addFrom(chunk: Buffer, at: number): number {
    if (this.partialBytes === 0 && chunk.length - at >= frameBytes) {
      this.pack(chunk.subarray(at, at + frameBytes));
      return frameBytes;
    }
    this.partial ??= Buffer.allocUnsafe(frameBytes);
    const copied = chunk.copy(this.partial, this.partialBytes, at);
    this.partialBytes += copied;
    if (this.partialBytes === frameBytes) this.packPartial();
    return copied;
  }

  private packPartial(): void {
    if (this.partial !== undefined) this.pack(this.partial.subarray(0, this.partialBytes));
    this.partialBytes = 0;
  }

  private pack(original: Buffer): void {
    const frame = packFrame(original, this.starts.length);
    this.starts.push(this.packedBytes);
    this.packedBytes += frame.length;
    this.payloadBytes -= original.length - (frame.length - frameHeaderBytes);
    this.output.push(frame);
  }
}
