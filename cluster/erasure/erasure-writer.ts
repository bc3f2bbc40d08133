/**
 * Streams a blob to the devices of its fragments: gathers a segment, computes its parity, hands each device its run, and is held back
 * until enough devices have taken theirs.
 */
import { crc32c, Failure } from '#common';
import { bytesOf, checkBlobBytes } from '../blobs/blob-key.ts';
import type { BlobRepair } from '../blobs/blob-repair.ts';
import type { BlobOptions, BlobRef, ClusterBlobWriter } from '../blobs.ts';
import type { Core } from '../core.ts';
import { spareOf } from '../handoff.ts';
import { afterCalls, Lanes } from '../lanes.ts';
import { quorumFailure, type ReplicaFailure } from '../quorum.ts';
import { fragmentsToWrite } from './code.ts';
import { type CodedKey, type FragmentPlaces, fragmentKey } from './fragment-places.ts';
import { segmentBytes } from './layout.ts';
import { encodeSegment } from './segments.ts';
import { encodeTrailer, fragmentBytes } from './trailer.ts';

export interface ErasureWriterParts {
  readonly core: Core;
  readonly places: FragmentPlaces;
  readonly repair: BlobRepair;
}

export class ErasureBlobWriter implements ClusterBlobWriter {
  readonly id: string;
  private readonly parts: ErasureWriterParts;
  private readonly key: CodedKey;
  /** Of the ring that its lanes go by. */
  private readonly generation: number;
  private readonly lanes: Lanes;
  private pending: Buffer[] = [];
  private pendingBytes = 0;
  /** Called when the segment that is being gathered is let go. */
  private releases: (() => void)[] = [];
  private length = 0;
  private sum = 0;
  private over = false;

  constructor(parts: ErasureWriterParts, key: CodedKey, { lengthHint, frees }: BlobOptions) {
    const { core, places } = parts;
    this.parts = parts;
    this.generation = places.generation;
    this.id = key.id;
    this.key = key;
    const spare = spareOf(core, 'blob', () => places.handoffs(key));
    const options = {
      ...(lengthHint === undefined ? {} : { lengthHint: fragmentBytes(key.code, lengthHint) }),
      ...(frees === true ? { frees } : {}),
    };
    this.lanes = new Lanes(
      places
        .owners(key)
        .map((replica, index) => ({ replica, key: fragmentKey(key, index), options, spare })),
      { needed: fragmentsToWrite(key.code), lag: core.streamLag },
    );
  }

  /** Resolves when enough devices have opened their fragment. */
  opened(): Promise<void> {
    return this.lanes.caughtUp();
  }

  async append(chunks: readonly Buffer[], onReleased?: () => void): Promise<void> {
    this.ensureOpen();
    const bytes = bytesOf(chunks);
    checkBlobBytes(this.length + bytes);
    this.length += bytes;
    const segments = Math.ceil((this.pendingBytes + bytes) / segmentBytes);
    const released = onReleased && afterCalls(Math.max(1, segments), onReleased);
    for (const chunk of chunks) {
      this.sum = crc32c(chunk, this.sum);
      let rest = chunk;
      while (this.pendingBytes + rest.length >= segmentBytes) {
        const room = segmentBytes - this.pendingBytes;
        this.gather(rest.subarray(0, room));
        if (released !== undefined) this.releases.push(released);
        this.send();
        rest = rest.subarray(room);
      }
      this.gather(rest);
    }
    if (released !== undefined && (this.pendingBytes > 0 || segments === 0))
      this.releases.push(released);
    await this.lanes.caughtUp();
  }

  async commit(): Promise<BlobRef> {
    this.ensureOpen();
    this.over = true;
    if (this.pendingBytes > 0) this.send();
    const { key, length, sum } = this;
    for (const [index, lane] of this.lanes.all.entries()) {
      const { id: blobId, code } = key;
      const trailer = encodeTrailer({ blobId, code, index, blobLength: length, blobSum: sum });
      lane.append([trailer], trailer.length, undefined);
    }
    await this.parts.core.epochs.within(async () => {
      await this.lanes.commit();
      if (this.parts.places.generation !== this.generation) await this.bringHome();
    });
    return { id: this.id, length };
  }

  async abort(): Promise<void> {
    this.over = true;
    await this.lanes.abort();
  }

  /** While the blob arrived the ring changed: what went to devices that are to hold nothing any more, or have left, is brought to its owners. */
  private async bringHome(): Promise<void> {
    const { key, length } = this;
    const { places, repair } = this.parts;
    const owners = places.owners(key);
    const bytes = fragmentBytes(key.code, length);
    const failures: ReplicaFailure[] = [];
    let kept = 0;
    for (const [index, { committed, replica }] of this.lanes.all.entries()) {
      const owner = owners[index];
      if (!committed || owner === undefined) continue;
      try {
        const isHome = places.mayKeep(key, replica);
        if (isHome || (await repair.copy(fragmentKey(key, index), bytes, replica, owner)))
          kept += 1;
      } catch (error) {
        failures.push({ device: owner.device, error });
      }
    }
    if (kept < fragmentsToWrite(key.code)) throw quorumFailure('blob', failures);
  }

  private gather(piece: Buffer): void {
    if (piece.length === 0) return;
    this.pending.push(piece);
    this.pendingBytes += piece.length;
  }

  private send(): void {
    const runs = encodeSegment(this.key.code, this.pending);
    const { releases } = this;
    const released = afterCalls(this.lanes.all.length, () => {
      for (const release of releases) release();
    });
    for (const [index, lane] of this.lanes.all.entries()) {
      const run = runs[index] ?? [];
      lane.append(run, bytesOf(run), released);
    }
    this.pending = [];
    this.pendingBytes = 0;
    this.releases = [];
  }

  private ensureOpen(): void {
    if (this.over) {
      const message = 'The blob was already committed or aborted';
      throw new Failure('closed', 'blob-writer-closed', message);
    }
  }
}
