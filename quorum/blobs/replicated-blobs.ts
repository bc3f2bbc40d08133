/** Implements `Blobs` with full replicas. */

import { assert, isFailure } from '#common';
import { type BlobKey, type BlobWriteOptions, blobReadBytesMax, type Fence } from '#wire';
import type { BlobOptions, BlobRef, Blobs, ClusterBlobWriter } from '../blobs.ts';
import type { Core } from '../core.ts';
import { Fences } from '../fences.ts';
import { gather } from '../gather.ts';
import { deviceSuspended, replaceWithHandoffs, searchedHandoffs } from '../handoff.ts';
import { blobWriteFailure, mayTurnOutFull, Quorum, quorumFailure } from '../quorum.ts';
import type { Replica } from '../replica.ts';
import { bytesOf, checkBlobBytes } from './blob-key.ts';
import { BlobPlaces } from './blob-places.ts';
import { BlobReader } from './blob-reader.ts';
import { BlobRepair } from './blob-repair.ts';
import { ReplicatedBlobWriter } from './blob-writer.ts';
import { afterTwoReleases, ChunkReaders } from './chunk-readers.ts';
import { deleteCopy, deleteFromFormer, deleteFromHandoffs } from './delete-copy.ts';
import { LocalReplica } from './local-replica.ts';
import { readStream } from './read-stream.ts';
import { ReplicatedFencedBlobs } from './replicated-fenced-blobs.ts';

export class ReplicatedBlobs implements Blobs {
  readonly repair: BlobRepair;
  readonly fenced: ReplicatedFencedBlobs;
  readonly classes: BlobPlaces;
  private readonly core: Core;
  private readonly reader: BlobReader;
  private readonly fences: Fences;

  constructor(core: Core) {
    this.core = core;
    this.classes = new BlobPlaces(core);
    this.repair = new BlobRepair(core);
    this.reader = new BlobReader(core, this.repair, this.classes);
    this.fences = new Fences(core);
    this.fenced = new ReplicatedFencedBlobs(core, this.repair, this.classes);
  }

  get isSingleCopy(): boolean {
    return this.core.placement.primariesOf(0).length === 1;
  }

  local(id: string): LocalReplica {
    return new LocalReplica(this.core, this.classes, id);
  }

  async put(chunks: readonly Buffer[], options: BlobOptions = {}): Promise<BlobRef> {
    const length = bytesOf(chunks);
    checkBlobBytes(length);
    const places = this.classes.forWrite(options, length);
    const [key, spare] = places instanceof Promise ? await places : places;
    const storeAt = async (place: BlobKey, given: BlobOptions) => {
      await this.core.epochs.within(() => this.store(place, chunks, length, given));
      return { id: place.id, length };
    };
    if (spare === undefined) return await storeAt(key, options);
    // Released twice: by the first place, and by the second place or the decision not to use it.
    const onReleased = afterTwoReleases((how) => options.onReleased?.(how));
    let overflows = false;
    try {
      return await storeAt(key, { ...options, onReleased });
    } catch (error) {
      overflows = isDeviceFull(error);
      if (!overflows) throw error;
      return await storeAt(spare, { ...options, onReleased });
    } finally {
      if (!overflows) onReleased('free');
    }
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
      // A handoff adds failures of its own, so then only all of them together mean a full store.
      const blocking = mayHandOff ? quorum.failures.length : quorum.thresholds.blocking;
      if (!mayHandOff && mayTurnOutFull(quorum.failures, blocking))
        await Promise.allSettled(sent.map(({ stored }) => stored));
      const failure = blobWriteFailure(quorum.failures, blocking);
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
    const places = this.classes.forWrite(options);
    const [key, spare] = places instanceof Promise ? await places : places;
    try {
      return await this.openAt(key, options);
    } catch (error) {
      if (spare === undefined || !isDeviceFull(error)) throw error;
      return await this.openAt(spare, options);
    }
  }

  private async openAt(key: BlobKey, options: BlobOptions): Promise<ClusterBlobWriter> {
    const writer = new ReplicatedBlobWriter(this.core, this.repair, key, writeOptions(options));
    try {
      await writer.opened();
      return writer;
    } catch (error) {
      await writer.abort();
      throw error;
    }
  }

  async read(id: string, offset: number, length: number): Promise<Buffer> {
    return this.core.epochs.within(() => this.reader.read(id, offset, length));
  }

  stream(id: string, offset: number, length: number): AsyncIterable<Buffer> {
    const end = offset + length;
    const owners = () => this.core.ownersOf(this.classes.of(id)[0].hash);
    return readStream(this.core, { offset, end, width: 1, owners }, (at, bytesMax) => {
      // Reads that start on the same boundaries find each other in the read cache.
      const pastBoundary = at % Math.min(bytesMax, blobReadBytesMax);
      const bytes = end - at <= bytesMax ? end - at : bytesMax - pastBoundary;
      return { bytes, pieces: this.reader.readForStream(id, at, bytes) };
    });
  }

  async stat(id: string): Promise<BlobRef | undefined> {
    const info = await this.core.epochs.within(() => this.reader.find(id));
    return info === undefined ? undefined : { id, length: info.length };
  }

  async delete(id: string): Promise<void> {
    for (const key of this.classes.of(id)) if (await this.deleteAt(key)) return;
  }

  /** True if the primaries that have answered all had the blob. */
  private async deleteAt(key: BlobKey): Promise<boolean> {
    const replicas = this.core.primariesOf(key.hash);
    const former = this.core.former.replicaOwners(key.hash);
    deleteFromFormer(this.core, key, { former, owners: replicas });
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
    return !isSearched;
  }

  async raiseFence(fence: Fence): Promise<void> {
    return this.core.epochs.within(() => this.fences.raise(fence));
  }
}

const isDeviceFull = (error: unknown): boolean => isFailure(error) && error.code === 'device-full';

function writeOptions(options: BlobOptions): BlobWriteOptions {
  return {
    ...(options.fence === undefined ? {} : { fence: options.fence }),
    ...(options.lengthHint === undefined ? {} : { lengthHint: options.lengthHint }),
    ...(options.frees === true ? { frees: true } : {}),
  };
}
