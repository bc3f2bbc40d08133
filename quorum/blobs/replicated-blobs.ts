/** Implements `Blobs` with full replicas. */

import { assert } from '#common';
import { type BlobKey, type BlobWriteOptions, blobReadBytesMax, type Fence } from '#wire';
import type { BlobOptions, BlobRef, Blobs, ClusterBlobWriter } from '../blobs.ts';
import type { Core } from '../core.ts';
import { Fences } from '../fences.ts';
import { gather } from '../gather.ts';
import { deviceSuspended, replaceWithHandoffs, searchedHandoffs } from '../handoff.ts';
import { Quorum, quorumFailure } from '../quorum.ts';
import type { Replica } from '../replica.ts';
import { blobKeyOf, bytesOf, checkBlobBytes, newBlobId } from './blob-key.ts';
import { BlobReader } from './blob-reader.ts';
import { BlobRepair } from './blob-repair.ts';
import { ReplicatedBlobWriter } from './blob-writer.ts';
import { ChunkReaders } from './chunk-readers.ts';
import { deleteCopy, deleteFromHandoffs } from './delete-copy.ts';
import { readStream } from './read-stream.ts';
import { ReplicatedFencedBlobs } from './replicated-fenced-blobs.ts';

export class ReplicatedBlobs implements Blobs {
  readonly repair: BlobRepair;
  readonly fenced: ReplicatedFencedBlobs;
  private readonly core: Core;
  private readonly reader: BlobReader;
  private readonly fences: Fences;

  constructor(core: Core) {
    this.core = core;
    this.repair = new BlobRepair(core);
    this.reader = new BlobReader(core, this.repair);
    this.fences = new Fences(core);
    this.fenced = new ReplicatedFencedBlobs(core, this.repair);
  }

  async put(chunks: readonly Buffer[], options: BlobOptions = {}): Promise<BlobRef> {
    const key = this.keyFor(options);
    const length = bytesOf(chunks);
    checkBlobBytes(length);
    await this.core.epochs.within(() => this.store(key, chunks, length, options));
    return { id: key.id, length };
  }

  private async store(
    key: BlobKey,
    chunks: readonly Buffer[],
    length: number,
    options: BlobOptions,
  ): Promise<void> {
    const write = writeOptions({ ...options, lengthHint: length });
    const { placement } = this.core;
    const replicas = this.core.primariesOf(key.hash);
    const holders: Replica[] = [];
    const sent: { readonly replica: Replica; readonly stored: Promise<void> }[] = [];
    const quorum = new Quorum<void>(replicas.length);
    const mayHandOff = options.fence === undefined;
    const readers = new ChunkReaders(options.onReleased);
    const verdict = await gather<void>({
      quorum,
      replicas,
      send: (replica) => {
        if (mayHandOff && replica.isSuspended)
          return Promise.reject(deviceSuspended(replica.device));
        const stored = replica.call('blob', length, (device) =>
          readers.count(replica, device.putBlob(key, chunks, write)),
        );
        sent.push({ replica, stored });
        return stored;
      },
      sort: (replica) => {
        holders.push(replica);
        quorum.yes(replica.device, undefined);
      },
      ...(mayHandOff ? { spare: replaceWithHandoffs(this.core, key.hash) } : {}),
    });
    readers.end();
    // Invariant: a fenced blob is stored only on primaries, since handoffs may lack the fence.
    assert(mayHandOff || holders.every((one) => replicas.includes(one)), 'no handoff was used');

    if (verdict !== 'enough') {
      const failure = quorumFailure('blob', quorum.failures);
      // Nobody learns a new ID whose write failed, and its copies would take the last free space.
      if (options.id === undefined && failure.code === 'device-full') {
        const remove = (replica: Replica) => replica.call('blob', 0, (to) => to.deleteBlob(key));
        // A copy that cannot be deleted is left to garbage collection.
        void Promise.allSettled(
          sent.map(({ replica, stored }) => stored.then(() => remove(replica))),
        );
      }
      throw failure;
    }
    if (this.core.placement !== placement) await this.repair.settle(key, length, holders);
  }

  async open(options: BlobOptions = {}): Promise<ClusterBlobWriter> {
    const writer = new ReplicatedBlobWriter(
      this.core,
      this.repair,
      this.keyFor(options),
      writeOptions(options),
    );
    try {
      await writer.opened();
      return writer;
    } catch (error) {
      await writer.abort();
      throw error;
    }
  }

  async read(id: string, offset: number, length: number): Promise<Buffer> {
    const key = blobKeyOf(this.core.hasher, id);
    return this.core.epochs.within(() => this.reader.read(key, offset, length));
  }

  stream(id: string, offset: number, length: number): AsyncIterable<Buffer> {
    const end = offset + length;
    const owners = () => this.core.ownersOf(this.core.hasher.ofBlob(id));
    return readStream(this.core, { offset, end, width: 1, owners }, (at, bytesMax) => {
      // Reads that start on the same boundaries find each other in the read cache.
      const pastBoundary = at % Math.min(bytesMax, blobReadBytesMax);
      const bytes = end - at <= bytesMax ? end - at : bytesMax - pastBoundary;
      const key = blobKeyOf(this.core.hasher, id);
      return { bytes, pieces: this.reader.readForStream(key, at, bytes) };
    });
  }

  async stat(id: string): Promise<BlobRef | undefined> {
    const key = blobKeyOf(this.core.hasher, id);
    const info = await this.core.epochs.within(() => this.reader.find(key));
    return info === undefined ? undefined : { id, length: info.length };
  }

  async delete(id: string): Promise<void> {
    const key = blobKeyOf(this.core.hasher, id);
    const replicas = this.core.primariesOf(key.hash);
    const quorum = new Quorum<void>(replicas.length);
    let isSearched = false;
    const onAbsent = () => {
      if (!isSearched) deleteFromHandoffs(searchedHandoffs(this.core, key.hash), key);
      isSearched = true;
    };
    const send = (replica: Replica) => deleteCopy(replica, key, onAbsent);
    const sort = (replica: Replica) => quorum.yes(replica.device, undefined);
    const verdict = await gather<void>({ quorum, replicas, send, sort });
    if (verdict !== 'enough') throw quorumFailure('blob', quorum.failures);
  }

  async raiseFence(fence: Fence): Promise<void> {
    return this.core.epochs.within(() => this.fences.raise(fence));
  }

  private keyFor(options: BlobOptions): BlobKey {
    return blobKeyOf(this.core.hasher, options.id ?? newBlobId(this.core));
  }
}

function writeOptions(options: BlobOptions): BlobWriteOptions {
  return {
    ...(options.fence === undefined ? {} : { fence: options.fence }),
    ...(options.lengthHint === undefined ? {} : { lengthHint: options.lengthHint }),
    ...(options.frees === true ? { frees: true } : {}),
  };
}
