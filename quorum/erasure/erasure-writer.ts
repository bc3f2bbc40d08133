/** Streams an erasure-coded blob in whole segments, with backpressure from a quorum. */
import { crc32c, Failure } from '#common';
import { bytesOf, checkBlobBytes } from '../blobs/blob-key.ts';
import type { BlobRepair } from '../blobs/blob-repair.ts';
import { giveAllBack } from '../blobs/read-stream.ts';
import type { BlobOptions, BlobRef, ClusterBlobWriter } from '../blobs.ts';
import type { Core } from '../core.ts';
import { quorumFailure, type ReplicaFailure } from '../quorum.ts';
import type { Replica } from '../replica.ts';
import { afterCalls, ReplicaStreams } from '../replica-streams.ts';
import { type CodedKey, type FragmentLocator, fragmentKey } from './fragment-locator.ts';
import type { FragmentTargets } from './fragment-targets.ts';
import type { BufferList } from './kernel.ts';
import { segmentBytes } from './layout.ts';
import { ChunkSplitter, encodeSegment, segmentsOf } from './segments.ts';
import { encodeTrailer, fragmentBytes } from './trailer.ts';

export interface ErasureWriterParts {
  readonly core: Core;
  readonly places: FragmentLocator;
  readonly repair: BlobRepair;
  readonly targets: FragmentTargets;
  /** Rewrites as replicas a blob whose fragments are readable but do not form a quorum. */
  readonly replicate: (coded: BlobRef) => Promise<BlobRef>;
}

export class ErasureBlobWriter implements ClusterBlobWriter {
  readonly id: string;
  private readonly parts: ErasureWriterParts;
  private readonly key: CodedKey;
  /** The ring generation for which the streams were opened. */
  private readonly generation: number;
  private readonly streams: ReplicaStreams;
  private pending: Buffer[] = [];
  private pendingBytes = 0;
  private releases: (() => void)[] = [];
  private length = 0;
  private sum = 0;
  private over = false;

  constructor(parts: ErasureWriterParts, key: CodedKey, { lengthHint, frees }: BlobOptions) {
    const { core, places, targets } = parts;
    this.parts = parts;
    this.generation = places.generation;
    this.id = key.id;
    this.key = key;
    const { owners, spare, needed } = targets;
    const options = {
      ...(lengthHint === undefined ? {} : { lengthHint: fragmentBytes(key.code, lengthHint) }),
      ...(frees === true ? { frees } : {}),
    };
    const streams = owners.map((replica, index) => ({
      replica,
      key: fragmentKey(key, index),
      options,
      spare,
    }));
    this.streams = new ReplicaStreams(core, streams, needed);
  }

  get isFast(): boolean {
    return this.streams.isFast;
  }

  opened(): Promise<void> {
    return this.streams.caughtUp();
  }

  async append(chunks: readonly Buffer[], onReleased?: () => void): Promise<void> {
    this.ensureOpen();
    const bytes = bytesOf(chunks);
    checkBlobBytes(this.length + bytes);
    this.length += bytes;
    for (const chunk of chunks) this.sum = crc32c(chunk, this.sum);
    const allBytes = this.pendingBytes + bytes;
    const restBytes = allBytes % segmentBytes;
    const splitter = new ChunkSplitter([...this.pending, ...chunks]);
    const segments = splitter.take(allBytes - restBytes);
    this.pending = splitter.take(restBytes);
    this.pendingBytes = restBytes;
    if (segments.length === 0) {
      if (onReleased !== undefined) this.releases.push(onReleased);
    } else {
      // The remainder is a part of these chunks, which the next send needs too.
      const released = afterCalls(restBytes > 0 ? 2 : 1, () => onReleased?.());
      this.send(segments, [...this.releases, released]);
      this.releases = restBytes > 0 ? [released] : [];
    }
    await this.streams.caughtUp();
  }

  async commit(): Promise<BlobRef> {
    this.ensureOpen();
    this.over = true;
    if (this.pendingBytes > 0) this.send(this.pending, this.releases);
    const { key, length, sum } = this;
    for (const [index, stream] of this.streams.all.entries()) {
      const { id: blobId, code } = key;
      const trailer = encodeTrailer({ blobId, code, index, blobLength: length, blobSum: sum });
      stream.append([trailer], trailer.length, undefined);
    }
    const { core, places, targets, replicate } = this.parts;
    const holders = await core.epochs.within(async () => {
      await this.streams.commit(() => targets.isQuorum(this.streams.holders));
      return places.generation === this.generation ? this.streams.holders : this.copyToOwners();
    });
    const coded = { id: this.id, length };
    return targets.isQuorum(holders) ? coded : replicate(coded);
  }

  async abort(): Promise<void> {
    this.over = true;
    this.streams.abort();
  }

  /** After a ring change, copies fragments from drained or removed devices to their new owners. */
  private async copyToOwners(): Promise<Replica[]> {
    const { key, length } = this;
    const { places, repair } = this.parts;
    const owners = places.owners(key);
    const bytes = fragmentBytes(key.code, length);
    const failures: ReplicaFailure[] = [];
    const holders: Replica[] = [];
    for (const [index, { committed, replica }] of this.streams.all.entries()) {
      const owner = owners[index];
      if (!committed || owner === undefined) continue;
      try {
        if (places.mayKeep(key, replica)) holders.push(replica);
        else if (await repair.copy(fragmentKey(key, index), bytes, replica, owner))
          holders.push(owner);
      } catch (error) {
        failures.push({ device: owner.device, error });
      }
    }
    if (holders.length < this.parts.targets.needed) throw quorumFailure('blob', failures);
    return holders;
  }

  /** Each device gets its runs of all the segments in one append. */
  private send(chunks: BufferList, releases: readonly (() => void)[]): void {
    const { code } = this.key;
    const encoded = [...segmentsOf(chunks)].map((segment) => encodeSegment(code, segment));
    const released = afterCalls(this.streams.all.length, () => {
      for (const runs of encoded) giveAllBack(runs.slice(code.k).flat());
      for (const release of releases) release();
    });
    for (const [index, stream] of this.streams.all.entries()) {
      const pieces = encoded.flatMap((runs) => runs[index] ?? []);
      stream.append(pieces, bytesOf(pieces), released);
    }
  }

  private ensureOpen(): void {
    if (this.over) {
      const message = 'The blob was already committed or aborted';
      throw new Failure('closed', 'blob-writer-closed', message);
    }
  }
}
