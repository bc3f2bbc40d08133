/**
 * Stores a request body in one pass. The object becomes visible only later, with its row.
 *
 * 1. A body within the inline limit is buffered for the row.
 * 2. A larger one is split into blobs and sent in batches of `bodyBufferBytes`. Reading pauses
 *    until a majority of replicas can take more.
 * 3. While `spareBodyBytes` lasts, batches are four times as large, and a body of two such batches
 *    is sent whole, because each batch wakes all replicas. While it is plentiful, batches for
 *    devices that are local or behind fast links are four times as large again.
 * 4. The next blob is filled while the previous one commits.
 * 5. A blob is compressed if a sample of its first batch shrinks.
 *
 * Invariant: after any failure, every blob begun here is aborted or passed to `discard`.
 */

import { Buffer } from 'node:buffer';
import { hash } from 'node:crypto';
import {
  assert,
  type Clock,
  directBlockBytes,
  giveBack,
  type MemoryBudget,
  needMemory,
  shareLoan,
} from '#common';
import { type RunningMd5, startMd5 } from '#common/crypto/md5';
import type { Blobs, ChunkRelease, Code, ReferenceClock } from '#quorum';
import {
  type BodyBlobWriter,
  FrameWriter,
  isWorthCompressing,
  putCompressed,
} from '../compression/write-frames.ts';
import { type BodyKey, startEncrypting } from '../encryption/body-cipher.ts';
import { objectFailure } from '../failures.ts';
import type { BodySource } from '../object-service.ts';
import type { QuotaClaim } from '../quotas/quota-service.ts';
import type { BodyBlob } from '../rows/object-row.ts';
import { held } from '../rows/object-value.ts';
import type { ObjectSettings } from '../settings.ts';
import { codeForLength } from './coding-policies.ts';
import { type BlobLayout, disksForLength } from './layout-disks.ts';
import type { SpareBodyMemory } from './spare-body-memory.ts';

export interface StoredBody {
  readonly size: number;
  /** In hexadecimal. */
  readonly md5: string;
  /** Empty when the body is in `inline`. */
  readonly blobs: readonly BodyBlob[];
  /** May be a pooled buffer, which the caller returns once the row is written. */
  readonly inline: Buffer;
}

export interface BodyRequest extends BlobLayout {
  /** Spare memory is charged to the container's account. */
  readonly container: { readonly account: string };
  readonly body: Buffer | BodySource;
  readonly length?: number | undefined;
  readonly expectedMd5?: string | undefined;
  readonly quota?: QuotaClaim | undefined;
  readonly compresses?: boolean;
  /** The MD5 remains that of the plaintext. */
  readonly encryption?: BodyKey | undefined;
}

export type BodySettings = Pick<
  ObjectSettings,
  'inlineBytesMax' | 'bodyDurationMsMax' | 'blobBytesMax' | 'bodyBufferBytes' | 'objectBytesMax'
>;

export interface BodyParts {
  readonly blobs: Blobs;
  readonly clock: Clock;
  readonly referenceClock: ReferenceClock;
  readonly lossEpoch?: () => number;
  readonly spareBodyMemory: SpareBodyMemory;
  /** For long bodies. The default uses no other thread. */
  readonly startMd5?: () => RunningMd5;
  readonly memoryBudget: MemoryBudget;
  readonly garbage?: { explainFull(error: unknown, wantedBytes?: number): unknown };
}

export const noBody = Buffer.alloc(0);

const wideFactor = 4;
/** The memory for one segment of the code, and for the previous segment with its parity. */
const codingBytes = 2.5 * 1024 * 1024;

/** `discard` receives blobs that were stored but will never be referenced. */
export async function storeBody(
  parts: BodyParts,
  settings: BodySettings,
  request: BodyRequest,
  discard: (blobs: readonly BodyBlob[]) => void,
): Promise<StoredBody> {
  if ((request.length ?? 0) > settings.objectBytesMax) throw tooLarge(settings);
  const { clock, referenceClock, lossEpoch, garbage } = parts;
  const writer = new BodyWriter(parts, settings, request);
  const checkDeadline = uploadDeadline(clock, settings);
  const sinceUs = referenceClock.heldSinceUs();
  try {
    await needMemory(uploadBytes(settings, request));
    await writer.read(request.body);
    const stored = await writer.finish();
    // Invariant: the row will refer to exactly the bytes that were received.
    const blobBytes = stored.blobs.reduce((sum, blob) => sum + blob.length, 0);
    assert(blobBytes + stored.inline.length === stored.size, 'a body is stored in full');
    checkBody(request, stored);
    checkDeadline();
    if (stored.blobs.length === 0) return stored;
    return { ...stored, blobs: held(stored.blobs, sinceUs, lossEpoch?.()) };
  } catch (error) {
    if (!Buffer.isBuffer(request.body)) request.body.abandon?.();
    discard(held(await writer.abandon(), sinceUs, lossEpoch?.()));
    throw garbage?.explainFull(error, request.length) ?? error;
  } finally {
    writer.close();
  }
}

/**
 * An upload's memory without spare memory: one batch each in the socket, being filled, being sent
 * and being written.
 */
function uploadBytes(
  { bodyBufferBytes }: BodySettings,
  { body, length, code }: BodyRequest,
): number {
  const bytes = Buffer.isBuffer(body) ? body.length : (length ?? Number.POSITIVE_INFINITY);
  const isCoded = codeForLength(code, bytes) !== undefined;
  return Math.min(2 * bytes, 4 * bodyBufferBytes + (isCoded ? codingBytes : 0));
}

export function checkBody(request: BodyRequest, stored: StoredBody): void {
  if (request.length !== undefined && stored.size < request.length) {
    const facts = { expected: request.length, got: stored.size };
    const message = 'The body is shorter than its Content-Length. Upload it again';
    throw objectFailure('body-too-short', message, { facts });
  }
  if (request.expectedMd5 !== undefined && request.expectedMd5.toLowerCase() !== stored.md5) {
    const facts = { expected: request.expectedMd5, got: stored.md5 };
    const message = 'The body does not match the MD5 that was sent. Upload it again';
    throw objectFailure('md5-mismatch', message, { facts });
  }
}

/** Uses both clocks: monotonic time stops during a suspend, and wall time can be set back. */
export function stopwatch(clock: Clock): () => number {
  const [fromMs, fromUs] = [clock.monotonicMs(), clock.latestUs()];
  return () => Math.max(clock.monotonicMs() - fromMs, (clock.latestUs() - fromUs) / 1000);
}

/** Returns a check that fails once garbage collection may treat new blobs as unreferenced. */
export function uploadDeadline(
  clock: Clock,
  { bodyDurationMsMax }: Pick<BodySettings, 'bodyDurationMsMax'>,
): () => void {
  const [tookMs, fromMs] = [stopwatch(clock), clock.monotonicMs()];
  return () => {
    if (tookMs() <= bodyDurationMsMax) return;
    const facts = { bodyDurationMsMax };
    if (clock.monotonicMs() - fromMs > bodyDurationMsMax) {
      const message = 'The upload timed out. Send the object in smaller parts';
      throw objectFailure('body-timeout', message, { facts });
    }
    const message = "The server's clock jumped during the upload. Retry the request";
    throw objectFailure('version-contended', message, { facts });
  };
}

function tooLarge(settings: BodySettings): Error {
  const facts = { max: settings.objectBytesMax };
  const message = 'The body is too large for one request. Upload it in parts';
  return objectFailure('body-too-large', message, { facts });
}

class BodyWriter {
  private readonly blobs: Blobs;
  private readonly settings: BodySettings;
  private readonly length: number | undefined;
  private readonly code: Code | undefined;
  private readonly compresses: boolean;
  private readonly disks: BlobLayout['disks'];
  private readonly quota: QuotaClaim | undefined;
  private readonly spareMemory: SpareBodyMemory;
  private readonly memoryBudget: MemoryBudget;
  private readonly account: string;
  /** Bytes reserved from `spareMemory`. */
  private spareBytes = 0;
  /** Bytes reserved beyond `spareBytes`, for the current batch only. */
  private extraBytes = 0;
  private batchBytes: number;
  private size = 0;
  private readonly encrypt: ((chunk: Buffer) => Buffer) | undefined;
  private readonly startMd5: () => RunningMd5;
  /** The MD5 of a short body that arrives in one chunk, which takes a single call. */
  private shortMd5: string | undefined;
  private md5: RunningMd5 | undefined;
  private isSentOn = false;
  private pending: Buffer[] = [];
  private pendingBytes = 0;
  private open: BodyBlobWriter | undefined;
  private openBytes = 0;
  private committing: Promise<BodyBlob> | undefined;
  /** The total length of the blobs before the open blob. */
  private closedBytes = 0;
  private readonly done: BodyBlob[] = [];

  constructor(
    parts: BodyParts,
    settings: BodySettings,
    { container, length, code, disks, quota, encryption, compresses = false }: BodyRequest,
  ) {
    this.blobs = parts.blobs;
    this.settings = settings;
    this.spareMemory = parts.spareBodyMemory;
    this.memoryBudget = parts.memoryBudget;
    this.account = container.account;
    this.batchBytes = wholeBlocks(settings.bodyBufferBytes);
    this.length = length;
    this.code = code;
    this.compresses = compresses;
    this.disks = disks;
    this.quota = quota;
    this.encrypt = encryption && startEncrypting(encryption);
    this.startMd5 = parts.startMd5 ?? startMd5;
  }

  async read(body: Buffer | BodySource): Promise<void> {
    // A view, so that the caller's buffer is not returned to a pool.
    if (Buffer.isBuffer(body)) await this.write(body.subarray());
    else if (body.nextChunk === undefined) {
      for await (const chunk of body) if (chunk.length > 0) await this.write(chunk);
    } else {
      const sizeOf = () => this.nextChunkBytes();
      for (let chunk = await body.nextChunk(sizeOf); chunk; chunk = await body.nextChunk(sizeOf))
        await this.write(chunk);
    }
  }

  /** The bytes that are missing from the batch, or as many as can be hashed in the CPU cache. */
  private nextChunkBytes(): number {
    if (this.spareBytes === 0 && (this.length ?? 0) > this.batchBytes) this.widen();
    return Math.max(1, Math.min(this.batchBytes, this.flushBytes - this.pendingBytes));
  }

  private get flushBytes(): number {
    return this.extraBytes > 0 ? wideFactor * this.batchBytes : this.batchBytes;
  }

  private async write(plain: Buffer): Promise<void> {
    if (plain.length === this.length && plain.length <= this.settings.bodyBufferBytes)
      this.shortMd5 = hash('md5', plain);
    else {
      this.md5 ??= this.startMd5();
      await this.md5.update(plain);
    }
    const chunk = this.encrypt?.(plain) ?? plain;
    this.size += chunk.length;
    this.pending.push(chunk);
    this.pendingBytes += chunk.length;
    if (this.size > this.settings.objectBytesMax) throw tooLarge(this.settings);
    if (this.length !== undefined && this.size > this.length) {
      const facts = { expected: this.length };
      const message = 'The body exceeds its Content-Length. Correct the header';
      throw objectFailure('body-too-long', message, { facts });
    }
    this.memoryBudget.noteUsed(chunk.length);
    if (this.pendingBytes < this.batchBytes || this.pendingBytes === this.length) return;
    if (this.spareBytes === 0) this.widen();
    if (this.pendingBytes < this.flushBytes) return;
    await this.flush();
    this.reserveExtra();
  }

  close(): void {
    const bytes = this.spareBytes + this.extraBytes;
    if (bytes > 0) this.spareMemory.release(this.account, bytes);
  }

  /** Reserves again for each batch, and always leaves room for another body to widen. */
  private reserveExtra(): void {
    const { spareMemory, account, spareBytes } = this;
    if (this.extraBytes > 0) spareMemory.release(account, this.extraBytes);
    this.extraBytes = 0;
    if (spareBytes === 0 || this.open?.isFast !== true) return;
    // One batch is filled while the devices write the one before.
    const bytes = 2 * wideFactor * this.batchBytes - spareBytes;
    const isPlentiful = bytes > 0 && spareMemory.hasRoomFor(account, bytes + spareBytes);
    if (isPlentiful && spareMemory.tryTake(account, bytes)) this.extraBytes = bytes;
  }

  /** Reserves three batches: one buffered here, one at the devices, one being written. */
  private widen(): void {
    const { length = Number.POSITIVE_INFINITY, settings } = this;
    const wideBytes = wideFactor * settings.bodyBufferBytes;
    const isWhole = !this.isSentOn && length <= Math.min(2 * wideBytes, settings.blobBytesMax);
    const bytes = Math.min(length, 3 * wideBytes);
    if (!this.spareMemory.tryTake(this.account, bytes)) return;
    this.spareBytes = bytes;
    this.batchBytes = isWhole ? length : wholeBlocks(Math.min(wideBytes, settings.blobBytesMax));
  }

  async finish(): Promise<StoredBody> {
    if (this.quota !== undefined) await this.quota.cover(this.size);
    const inline = this.isSentOn ? await this.finishBlobs() : await this.finishWhole();
    const md5 = this.md5 ? await this.md5.digest() : (this.shortMd5 ?? hash('md5', noBody));
    return { size: this.size, md5, blobs: this.done, inline };
  }

  /** Aborts the open blob, and returns the blobs that are already stored. */
  async abandon(): Promise<readonly BodyBlob[]> {
    release(this.pending);
    await this.open?.abort();
    this.open = undefined;
    if (this.committing !== undefined) {
      // A failed commit leaves no blob ID. A committed blob is discarded with the others.
      const [outcome] = await Promise.allSettled([this.committing]);
      if (outcome.status === 'fulfilled') this.done.push(outcome.value);
    }
    return this.done;
  }

  private async finishBlobs(): Promise<Buffer> {
    await this.flush();
    await this.commitOpen();
    await this.settleCommit();
    return noBody;
  }

  /** Finishes a body that fits into one message. Returns the bytes that belong in the row. */
  private async finishWhole(): Promise<Buffer> {
    const { pending, size } = this;
    const code = codeForLength(this.code, size);
    const fitsRow = size <= this.settings.inlineBytesMax && code === undefined;
    const isInline = fitsRow && this.blobs.classes?.admitsToRow(size) !== false;
    if (size === 0 || isInline) return this.finishInline();
    this.pending = [];
    const onReleased = (how: ChunkRelease) => {
      if (how === 'free') release(pending);
    };
    const options = { onReleased, code, disks: disksForLength(this.disks, size) };
    const storing = this.compresses
      ? putCompressed(this.blobs, pending, options)
      : this.blobs.put(pending, options);
    this.done.push(await storing);
    return noBody;
  }

  private finishInline(): Buffer {
    const { pending, size } = this;
    const [single] = pending;
    if (pending.length === 1 && single) return single;
    const inline = Buffer.concat(pending, size);
    release(pending);
    return inline;
  }

  private async flush(): Promise<void> {
    if (this.quota !== undefined) await this.quota.cover(this.size);
    let chunks = this.pending;
    let bytes = this.pendingBytes;
    this.pending = [];
    this.pendingBytes = 0;
    this.isSentOn = true;
    while (bytes > 0) {
      this.open ??= await this.openWriter(chunks, bytes);
      const { open, freeBytes } = this;
      const [now, later] = bytes <= freeBytes ? [chunks, []] : splitAt(chunks, freeBytes);
      if (bytes > freeBytes) release(chunks);
      const taken = Math.min(bytes, freeBytes);
      this.openBytes += taken;
      await open.append(now, () => release(now));
      if (this.freeBytes === 0) await this.commitOpen();
      chunks = later;
      bytes -= taken;
    }
  }

  private get freeBytes(): number {
    const { settings, open, openBytes } = this;
    return Math.min(settings.blobBytesMax - openBytes, open?.roomBytes ?? settings.blobBytesMax);
  }

  private async openWriter(first: readonly Buffer[], atLeast: number): Promise<BodyBlobWriter> {
    const left = this.length === undefined ? atLeast : this.length - this.closedBytes;
    const lengthHint = Math.min(this.settings.blobBytesMax, Math.max(left, atLeast));
    const code = codeForLength(this.code, lengthHint);
    const disks = disksForLength(this.disks, this.length === undefined ? Infinity : lengthHint);
    const options = { code, disks, ...(this.length === undefined ? {} : { lengthHint }) };
    if (this.compresses && isWorthCompressing(first)) return new FrameWriter(this.blobs, options);
    return await this.blobs.open(options);
  }

  private async commitOpen(): Promise<void> {
    if (this.open === undefined) return;
    await this.settleCommit();
    // Invariant: one blob commits at a time, so `done` lists the blobs in the body's order.
    assert(this.committing === undefined, 'one blob of a body commits at a time');
    const commit = this.open.commit();
    // `settleCommit` or `abandon` handles the commit's failure later.
    commit.catch(() => undefined);
    this.committing = commit;
    this.open = undefined;
    this.closedBytes += this.openBytes;
    this.openBytes = 0;
  }

  private async settleCommit(): Promise<void> {
    if (this.committing === undefined) return;
    this.done.push(await this.committing);
    this.committing = undefined;
  }
}

function release(chunks: readonly Buffer[]): void {
  for (const chunk of chunks) giveBack(chunk);
}

function wholeBlocks(bytes: number): number {
  return bytes - (bytes % directBlockBytes);
}

/** Each part holds its own reference to the pooled buffer. */
function splitAt(chunks: readonly Buffer[], bytes: number): [Buffer[], Buffer[]] {
  const before: Buffer[] = [];
  const after: Buffer[] = [];
  let left = bytes;
  for (const chunk of chunks) {
    if (left > 0) before.push(shareLoan(chunk, 0, left));
    if (chunk.length > left) after.push(shareLoan(chunk, Math.max(0, left)));
    left -= chunk.length;
  }
  return [before, after];
}
