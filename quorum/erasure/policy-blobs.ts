/** Replicated and erasure-coded blobs. The writer chooses the kind, and the ID records it. */
import type { Fence } from '#wire';
import type { BlobOptions, BlobRef, Blobs, ClusterBlobWriter, LocalBlob } from '../blobs.ts';
import { stemDigits } from './code.ts';

export class PolicyBlobs implements Blobs {
  readonly fenced: Blobs['fenced'];
  readonly classes: Blobs['classes'];
  private readonly replicated: Blobs;
  private readonly coded: Omit<Blobs, 'raiseFence' | 'fenced'>;

  constructor(replicated: Blobs, coded: Omit<Blobs, 'raiseFence' | 'fenced'>) {
    this.replicated = replicated;
    this.coded = coded;
    this.fenced = replicated.fenced;
    this.classes = replicated.classes;
  }

  get isSingleCopy(): boolean | undefined {
    return this.replicated.isSingleCopy;
  }

  put(chunks: readonly Buffer[], options: BlobOptions = {}): Promise<BlobRef> {
    return this.for(options).put(chunks, options);
  }

  open(options: BlobOptions = {}): Promise<ClusterBlobWriter> {
    return this.for(options).open(options);
  }

  read(id: string, offset: number, length: number): Promise<Buffer> {
    return this.of(id).read(id, offset, length);
  }

  local(id: string): LocalBlob | undefined {
    return this.of(id).local?.(id);
  }

  stream(id: string, offset: number, length: number, blobLength?: number): AsyncIterable<Buffer> {
    return this.of(id).stream(id, offset, length, blobLength);
  }

  stat(id: string): Promise<BlobRef | undefined> {
    return this.of(id).stat(id);
  }

  delete(id: string): Promise<void> {
    return this.of(id).delete(id);
  }

  raiseFence(fence: Fence): Promise<void> {
    return this.replicated.raiseFence(fence);
  }

  private for({ code }: BlobOptions): Omit<Blobs, 'raiseFence' | 'fenced'> {
    return code === undefined ? this.replicated : this.coded;
  }

  private of(id: string): Omit<Blobs, 'raiseFence' | 'fenced'> {
    return id.length === stemDigits ? this.replicated : this.coded;
  }
}
