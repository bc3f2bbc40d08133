/**
 * Restores the lost data of one version from a copy.
 *
 * 1. Read each part that has a lost blob: locally where that works, and otherwise from the copy.
 * 2. Compare the parts with the MD5 sums in the row.
 * 3. Store each lost blob under its own ID, or an inline body under its row's own version.
 *
 * Invariant: only bytes that have passed step 2 are stored. The row stays as it is, so locks,
 * stamps and concurrent writes do not matter, and all that share a blob are repaired with it.
 */
import { createHash, hash } from 'node:crypto';
import { Failure, isFailure } from '#common';
import {
  gatherRange,
  hasCustomerKey,
  importOriginOf,
  type ObjectContext,
  type ObjectInfo,
  type ObjectRef,
  readDecrypted,
  type VersionCopy,
} from '#objects';
import {
  type BodyBlob,
  checkHandoffsIfNeeded,
  held,
  packFrames,
  readBlobs,
  updateObject,
} from '#objects/for-replicator';
import { codeOfId } from '#quorum';
import type { ByteRange } from '../findings.ts';

export interface LostItem {
  readonly ref: ObjectRef;
  readonly info: ObjectInfo;
  readonly blobs: readonly BodyBlob[];
  /** Absent if the whole object is lost. */
  readonly ranges: readonly ByteRange[] | undefined;
  /** The devices take the object's blobs for intact, and would not replace them. */
  readonly hasBadFrames: boolean;
  restoreRow(body: Buffer): Promise<void>;
}

interface Span {
  readonly offset: number;
  readonly length: number;
}

/** A blob, or the inline body of an object without blobs. */
interface Piece extends Span {
  readonly blob?: BodyBlob;
}

export const isLostData = (error: unknown): boolean =>
  isFailure(error, 'corrupt') || (isFailure(error) && error.code === 'blob-missing');

export function repairItem(context: ObjectContext, item: LostItem, copy: VersionCopy) {
  const largest = item.blobs.reduce((most, { length }) => Math.max(most, length), 0);
  // The memory for a blob, its compressed or coded form, and the next blob.
  const step = { job: 'repair of lost data', bytes: 3 * largest };
  return context.memoryBudget.step(step, async () => {
    const { info } = item;
    const key = hasCustomerKey(info)
      ? undefined
      : await context.encryption.keyOf(info.system, undefined);
    await new ItemRepair(context, { item, copy, key }).run();
  });
}

interface RepairInput {
  readonly item: LostItem;
  readonly copy: VersionCopy;
  readonly key: Buffer | undefined;
}

class ItemRepair {
  private readonly context: ObjectContext;
  private readonly input: RepairInput;
  private readonly pieces: readonly Piece[];
  /** A piece that is read again must have the bytes that were checked. */
  private readonly digests = new Map<Piece, string>();
  private last: { readonly piece: Piece; readonly bytes: Buffer } | undefined;
  /** The row's blobs, once one has been replaced. */
  private swapped: readonly BodyBlob[] | undefined;

  constructor(context: ObjectContext, input: RepairInput) {
    const { blobs, info } = input.item;
    this.context = context;
    this.input = input;
    this.pieces =
      blobs.length === 0
        ? [{ offset: 0, length: info.size }]
        : laidOut(blobs.map((blob) => ({ blob, length: blob.length })));
  }

  async run(): Promise<void> {
    const { ranges, info, restoreRow } = this.input.item;
    const lost = new Set(
      ranges?.flatMap(([offset, length]) => within(this.pieces, { offset, length })) ?? this.pieces,
    );
    const parts = laidOut((info.parts ?? [info]).map(({ size, etag }) => ({ length: size, etag })));
    for (const part of new Set([...lost].flatMap((piece) => within(parts, piece))))
      await this.check(part);
    // The last piece is still in memory.
    for (const piece of [...lost].reverse()) {
      const bytes = await this.bytesOf(piece);
      await (piece.blob ? this.store(piece.blob, bytes) : restoreRow(bytes));
    }
  }

  /**
   * Without the customer's key, only the random IV and the copy's own checksums vouch for the data.
   */
  private async check(part: Span & { readonly etag: string }): Promise<void> {
    const { item, copy, key } = this.input;
    if (hasCustomerKey(item.info) || !/^[0-9a-f]{32}$/.test(part.etag)) return;
    const read = (offset: number, length: number) => this.read({ offset, length });
    const md5 = createHash('md5');
    const plain = key ? readDecrypted(item.info, key, part, read) : this.read(part);
    for await (const chunk of plain) md5.update(chunk);
    if (md5.digest('hex') === part.etag) return;
    // An imported ETag may only look like an MD5 sum.
    if (importOriginOf(item.info) === undefined || copy.isDecrypted === true) throw differs();
  }

  private async *read(span: Span): AsyncGenerator<Buffer, void> {
    for (const piece of within(this.pieces, span)) {
      const start = span.offset - piece.offset;
      yield (await this.bytesOf(piece)).subarray(Math.max(0, start), start + span.length);
    }
  }

  private async bytesOf(piece: Piece): Promise<Buffer> {
    if (this.last?.piece === piece) return this.last.bytes;
    this.last = undefined;
    const bytes = (await this.readHere(piece)) ?? (await this.fetch(piece));
    const digest = hash('sha256', bytes);
    if ((this.digests.get(piece) ?? digest) !== digest) throw differs();
    this.digests.set(piece, digest);
    this.last = { piece, bytes };
    return bytes;
  }

  private async readHere({ blob, length }: Piece): Promise<Buffer | undefined> {
    if (blob === undefined) return undefined;
    const range = { offset: 0, length, openedMs: this.context.clock.monotonicMs() };
    try {
      return await gatherRange(readBlobs(this.context, [blob], range), length);
    } catch (error) {
      if (isLostData(error)) return undefined;
      throw error;
    }
  }

  /** In counter mode, encrypting and decrypting are the same. */
  private fetch(piece: Piece): Promise<Buffer> {
    const { item, copy, key } = this.input;
    const read = (offset: number, length: number) => copy.read(offset, length);
    const stored =
      key && copy.isDecrypted
        ? readDecrypted(item.info, key, piece, read)
        : read(piece.offset, piece.length);
    return gatherRange(stored, piece.length);
  }

  private async store(blob: BodyBlob, bytes: Buffer): Promise<void> {
    const { blobs, referenceClock } = this.context;
    const { id, length, storedLength } = blob;
    const sinceUs = referenceClock.heldSinceUs();
    const stored = storedLength === undefined ? bytes : packFrames([bytes]);
    const fits = stored.length === (storedLength ?? length);
    const layout = { code: codeOfId(id), disks: blobs.classes?.classOf(id) };
    const keepsId = fits && !this.input.item.hasBadFrames;
    const put = await blobs.put([stored], keepsId ? { ...layout, id } : layout);
    if (put.id === id) return;
    const next = { id: put.id, length, ...(storedLength && { storedLength: stored.length }) };
    await this.swap(blob, held([next], sinceUs));
  }

  /**
   * Another release of Zstandard may compress to another length, too few devices may be left for
   * the erasure code, and devices keep frames that they received damaged. The row then gets a new
   * blob, as in a conversion.
   */
  private async swap(lost: BodyBlob, next: readonly BodyBlob[]): Promise<void> {
    const { item } = this.input;
    const from = this.swapped ?? item.blobs;
    const to = from.flatMap((one) => (one.id === lost.id ? next : one));
    const options = { versionId: item.info.versionId ?? 'null', keepModified: true };
    await checkHandoffsIfNeeded(this.context, item.ref);
    await updateObject(this.context, item.ref, (same) => same, { ...options, blobs: { from, to } });
    this.swapped = to;
  }
}

function laidOut<T extends Pick<Span, 'length'>>(all: readonly T[]): (T & Span)[] {
  let end = 0;
  return all.map((one) => {
    end += one.length;
    return { ...one, offset: end - one.length };
  });
}

/** Returns the spans that overlap the range. The spans must be in ascending order. */
function within<T extends Span>(spans: readonly T[], { offset, length }: Span): T[] {
  const firstAfter = (isPast: (span: T) => boolean) => {
    let [low, high] = [0, spans.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      const span = spans[middle];
      if (span === undefined || isPast(span)) high = middle;
      else low = middle + 1;
    }
    return low;
  };
  const first = firstAfter((span) => span.offset + span.length > offset);
  return spans.slice(
    first,
    firstAfter((span) => span.offset >= offset + length),
  );
}

const differs = (): Failure =>
  new Failure('conflict', 'copy-differs', 'The copy does not match the ETag. Compare it by hand');
