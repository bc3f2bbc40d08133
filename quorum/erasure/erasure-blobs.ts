/**
 * Implements `Blobs` with k data and m parity fragments on separate devices. A blob is replicated
 * instead if too few machines accept fragments for it to survive the loss of one more. Fragments
 * that were already stored are then deleted.
 */

import { LRUCache } from 'lru-cache';
import { crc32c, Failure, isFailure, shareLoan } from '#common';
import { upToEntries } from '#common/memory/cache-limit';
import { blobReadBytesMax } from '#wire';
import { blobMissing, bytesOf, checkBlobBytes, newBlobId } from '../blobs/blob-key.ts';
import type { BlobRepair } from '../blobs/blob-repair.ts';
import { afterTwoReleases } from '../blobs/chunk-readers.ts';
import { deleteCopy, deleteFromFormer, deleteFromHandoffs } from '../blobs/delete-copy.ts';
import {
  deviceRunBytes,
  giveAllBack,
  hedgeFloorMsOf,
  readStream,
  type StreamRead,
} from '../blobs/read-stream.ts';
import type { BlobOptions, BlobRef, Blobs, ClusterBlobWriter } from '../blobs.ts';
import type { Core } from '../core.ts';
import { type HedgedOutcome, readOrder, sendHedged } from '../gather.ts';
import { deviceSuspended } from '../handoff.ts';
import { quorumFailure, type ReplicaFailure } from '../quorum.ts';
import type { Replica } from '../replica.ts';
import { codedId, codeOfId, fragmentsToWrite, stemOf } from './code.ts';
import { ErasureBlobWriter, type ErasureWriterParts } from './erasure-writer.ts';
import {
  type CodedKey,
  type FragmentLocation,
  type FragmentLocator,
  fragmentKey,
} from './fragment-locator.ts';
import { FragmentTargets } from './fragment-targets.ts';
import {
  bytesToSegmentEnd,
  type Run,
  runBytes,
  runsOfSegments,
  runsWithin,
  segmentBytes,
} from './layout.ts';
import { putFragments } from './put-fragments.ts';
import { readSegment } from './segment-read.ts';
import { encodeSegment, segmentsOf } from './segments.ts';
import { decodeTrailer, encodeTrailer, trailerBytes } from './trailer.ts';

/** The size of the length cache, which saves a trailer read for each read by ID. */
const lengthsMax = 4096;

interface ErasureParts extends Pick<ErasureWriterParts, 'core' | 'places' | 'repair'> {
  readonly replicated: Pick<Blobs, 'put' | 'open'>;
}

export class ErasureBlobs implements Omit<Blobs, 'raiseFence' | 'fenced'> {
  readonly core: Core;
  readonly places: FragmentLocator;
  readonly repair: BlobRepair;
  private readonly replicated: ErasureParts['replicated'];
  private readonly lengths = new LRUCache<string, number>(upToEntries(lengthsMax));

  constructor({ core, places, repair, replicated }: ErasureParts) {
    this.replicated = replicated;
    this.core = core;
    this.places = places;
    this.repair = repair;
  }

  async put(chunks: readonly Buffer[], given: BlobOptions = {}): Promise<BlobRef> {
    const { id, ...options } = given;
    const isRestored = id !== undefined && codeOfId(id) !== undefined;
    const key = isRestored ? this.keyOf(id) : this.newKey(given);
    const length = bytesOf(chunks);
    checkBlobBytes(length);
    await this.learnSpace(key);
    const targets = new FragmentTargets(this.core, this.places, key);
    if (!targets.admits(length)) return this.fallBack().put(chunks, options);
    const fragments: Buffer[][] = targets.owners.map(() => []);
    for (const segment of segmentsOf(chunks))
      for (const [index, run] of encodeSegment(key.code, segment).entries())
        fragments[index]?.push(...run);
    const blobSum = chunks.reduce((sum, chunk) => crc32c(chunk, sum), 0);
    const { id: blobId, code } = key;
    for (const [index, pieces] of fragments.entries())
      pieces.push(encodeTrailer({ blobId, code, index, blobLength: length, blobSum }));
    // Released twice: by the fragments, and by the fallback or the decision not to fall back.
    const onReleased = afterTwoReleases((how) => {
      if (how === 'free') giveAllBack(fragments.slice(code.k).flat());
      options.onReleased?.(how);
    });
    const shared = { ...options, onReleased };
    let isStored: boolean | undefined;
    try {
      isStored = await this.core.epochs.within(() => putFragments(targets, key, fragments, shared));
    } finally {
      if (isStored !== false) shared.onReleased('free');
      // Nobody learns the ID. What cannot be deleted now is left to garbage collection.
      if (isStored !== true && !isRestored) void this.deleteFragments(key);
    }
    return isStored ? { id: key.id, length } : this.fallBack().put(chunks, shared);
  }

  async open(options: BlobOptions = {}): Promise<ClusterBlobWriter> {
    const { core, places, repair } = this;
    const key = this.newKey(options);
    await this.learnSpace(key);
    const targets = new FragmentTargets(core, places, key);
    if (!targets.admits(options.lengthHint ?? 0)) return this.fallBack().open(options);
    const replicate = (coded: BlobRef) =>
      this.replicate(coded, options).finally(() => void this.deleteFragments(key));
    const writer = new ErasureBlobWriter(
      { core, places, repair, targets, replicate },
      key,
      options,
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
    if (!(offset >= 0 && length >= 0 && length <= blobReadBytesMax)) {
      const message = 'Invalid byte range for a blob read. Report this as a bug';
      throw new Failure('invalid', 'bad-range', message, { facts: { offset, length } });
    }
    const pieces: Buffer[] = [];
    for await (const piece of this.stream(id, offset, length)) pieces.push(piece);
    const whole = Buffer.concat(pieces);
    giveAllBack(pieces);
    return whole;
  }

  async *stream(
    id: string,
    offset: number,
    length: number,
    known?: number,
  ): AsyncGenerator<Buffer, void> {
    const key = this.keyOf(id);
    const blobLength = known ?? (await this.lengthOf(key));
    const end = Math.min(offset + length, blobLength);
    const owners = () => this.places.owners(key);
    yield* readStream(this.core, { offset, end, width: key.code.k, owners }, (at, bytesMax) =>
      this.readNext(key, blobLength, at, Math.min(end, at + bytesMax)),
    );
  }

  async stat(id: string): Promise<BlobRef | undefined> {
    try {
      return { id, length: await this.lengthOf(this.keyOf(id)) };
    } catch (error) {
      if (isFailure(error, 'missing')) return undefined;
      throw error;
    }
  }

  async delete(id: string): Promise<void> {
    const key = this.keyOf(id);
    const owners = this.places.owners(key);
    // The caller tries again when the machine is back, so that all fragments go.
    const failures: ReplicaFailure[] = owners
      .filter(({ isSilent }) => isSilent)
      .map(({ device }) => ({ device, error: deviceSuspended(device) }));
    if (failures.length > 0) throw quorumFailure('blob', failures);
    failures.push(...(await this.deleteFragments(key)));
    this.lengths.delete(id);
    if (owners.length - failures.length < fragmentsToWrite(key.code))
      throw quorumFailure('blob', failures);
  }

  private async deleteFragments(key: CodedKey): Promise<ReplicaFailure[]> {
    const failures: ReplicaFailure[] = [];
    const owners = this.places.owners(key);
    // Writes take the first handoffs that have room.
    const handoffs = () => [...this.places.handoffs(key)].slice(0, 2 * owners.length);
    await Promise.all(
      owners.map(async (owner, index) => {
        const fragment = fragmentKey(key, index);
        const former = this.core.former.fragmentOwners(key.hash, { width: owners.length, index });
        deleteFromFormer(this.core, fragment, { former, owners: [owner] });
        try {
          await deleteCopy(owner, fragment, () => deleteFromHandoffs(handoffs(), fragment));
        } catch (error) {
          failures.push({ device: owner.device, error });
        }
      }),
    );
    return failures;
  }

  /** A full device would refuse its fragment only after the others have stored theirs. */
  private learnSpace(key: CodedKey): Promise<unknown> {
    return Promise.all(this.places.owners(key).map((owner) => owner.learnSpace()));
  }

  private fallBack(): ErasureParts['replicated'] {
    this.core.counters.codedFallbacks.inc();
    return this.replicated;
  }

  private async replicate({ id, length }: BlobRef, options: BlobOptions): Promise<BlobRef> {
    const writer = await this.fallBack().open({ ...options, lengthHint: length });
    try {
      for await (const piece of this.stream(id, 0, length, length)) await writer.append([piece]);
      return await writer.commit();
    } catch (error) {
      await writer.abort();
      throw error;
    }
  }

  private newKey({ code, id, fence }: BlobOptions): CodedKey {
    if (code === undefined || id !== undefined || fence !== undefined) {
      const message = 'A blob with a preset ID or a fence cannot be erasure-coded. Use replication';
      throw new Failure('invalid', 'bad-code', message);
    }
    const stem = newBlobId(this.core);
    return { id: codedId(stem, code), code, hash: this.core.hasher.ofBlob(stem) };
  }

  private keyOf(id: string): CodedKey {
    const code = codeOfId(id);
    if (code === undefined || !/^[0-9a-f]{38}$/.test(id))
      throw new Failure('invalid', 'bad-blob-id', 'Invalid blob ID. Report this as a bug', {
        facts: { id },
      });
    return { id, code, hash: this.core.hasher.ofBlob(stemOf(id)) };
  }

  /** Reads several whole segments at once, or else up to the end of one. */
  private readNext(key: CodedKey, blobLength: number, at: number, end: number): StreamRead {
    const { code } = key;
    const owners = this.places.owners(key);
    // A long run from a remote device costs a copy, which only a saved seek repays.
    const isShort = owners.some((owner) => owner.isRemote && !owner.isHardDisk());
    const countMax = (isShort ? blobReadBytesMax : deviceRunBytes) / runBytes(code, segmentBytes);
    const count = Math.floor(Math.min(countMax, (end - at) / segmentBytes));
    if (count < 2 || at % segmentBytes !== 0) {
      const bytes = bytesToSegmentEnd(at, end);
      return { bytes, pieces: this.readRuns(key, owners, runsWithin(code, blobLength, at, bytes)) };
    }
    const runs = this.readRuns(key, owners, runsOfSegments(code, at, count));
    return { bytes: count * segmentBytes, pieces: runs.then((read) => interleave(read, count)) };
  }

  private async readRuns(key: CodedKey, owners: readonly Replica[], runs: readonly Run[]) {
    const { pieces, way } = await readSegment({
      key,
      owners,
      elsewhere: () => this.places.elsewhere(key),
      wheel: this.core.wheel,
      hedgeFloorMs: hedgeFloorMsOf(this.core, runs[0]?.length ?? 0),
      runs,
    });
    this.core.counters.codedReads.inc({ way });
    return pieces;
  }

  /** The length is read from the trailer of any fragment, on a primary or another device. */
  private async lengthOf(key: CodedKey): Promise<number> {
    const known = this.lengths.get(key.id);
    if (known !== undefined) return known;
    const failures: ReplicaFailure[] = [];
    for (const locations of this.likelyLocations(key)) {
      const { answers, failures: more } = await this.readLength(key, locations);
      failures.push(...more);
      const [answer] = answers;
      if (answer === undefined) continue;
      this.lengths.set(key.id, answer.value);
      return answer.value;
    }
    throw verdictOf(key, failures);
  }

  private *likelyLocations(key: CodedKey): Generator<readonly FragmentLocation[], void, undefined> {
    yield this.places.owners(key).map((replica, index) => ({ replica, index }));
    yield* this.places.elsewhere(key);
  }

  private readLength(
    key: CodedKey,
    locations: readonly FragmentLocation[],
  ): Promise<HedgedOutcome<number>> {
    const candidates = readOrder(
      [...new Set(locations.map(({ replica }) => replica))],
      key.hash,
      'blob',
    );
    const send = (replica: Replica) =>
      lengthAt(
        key,
        replica,
        locations.flatMap((location) => (location.replica === replica ? location.index : [])),
      );
    return sendHedged({ wheel: this.core.wheel, kind: 'blob', candidates, needed: 1, send });
  }
}

/** Puts the data fragments' runs of `count` segments into the blob's order, without padding. */
function interleave(fragments: readonly Buffer[], count: number): Buffer[] {
  const pieces: Buffer[] = [];
  for (let segment = 0; segment < count; segment++)
    for (const [index, fragment] of fragments.entries()) {
      const run = fragment.length / count;
      const bytes = Math.min(run, segmentBytes - index * run);
      pieces.push(shareLoan(fragment, segment * run, segment * run + bytes));
    }
  giveAllBack(fragments);
  return pieces;
}

async function lengthAt(
  key: CodedKey,
  replica: Replica,
  indexes: readonly number[],
): Promise<number> {
  let failure: unknown = blobMissing(key);
  for (const index of indexes) {
    const fragment = fragmentKey(key, index);
    try {
      const info = await replica.call('blob', 0, (device) => device.statBlob(fragment));
      if (info === undefined) continue;
      const bytes = await replica.call('blob', 0, (device) =>
        device.readBlob(fragment, Math.max(0, info.length - trailerBytes), trailerBytes),
      );
      return decodeTrailer(bytes, key.id, key.code, index).blobLength;
    } catch (error) {
      if (!isFailure(error, 'corrupt')) throw error;
      failure = error;
    }
  }
  throw failure;
}

function verdictOf(key: CodedKey, failures: readonly ReplicaFailure[]): Failure {
  const others = failures.filter(({ error }) => !isFailure(error, 'missing'));
  return others.length > 0 ? quorumFailure('blob', others) : blobMissing(key);
}
