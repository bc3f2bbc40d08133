/**
 * The transmission phase. Requests are parsed in the receive buffer, and complete synchronously if
 * the device need not wait. A payload that arrives in pieces becomes a `Payload`.
 */

import { isFailure, type Logger } from '#common';
import {
  baseAllocationId,
  blockSizes,
  command,
  commandFlag,
  errorNumber,
  holeStatus,
  requestBytes,
} from '#common/nbd/protocol';
import { containedSectors } from '#common/nbd/sectors';
import { ByteDevice, enclosingSectors, trimRuns } from './byte-device.ts';
import type { ExportRequest, NbdAttachment, NbdDevice, StatusRun } from './exports.ts';
import type { IoCounts } from './io-counts.ts';
import type { IoMeter } from './io-meter.ts';
import { Payload } from './payload.ts';
import { type IoBuffers, type ReplyWriter, writeReadHead } from './reply-writer.ts';
import { badRequest, knownFlags, parseRequest, type Request } from './request.ts';

export interface TransmissionOptions extends Pick<ExportRequest, 'structured' | 'contexts'> {
  readonly attachment: NbdAttachment;
  readonly replies: ReplyWriter;
  readonly buffers: IoBuffers;
  readonly counts: IoCounts;
  readonly requestsMax: number;
  readonly bytesMax: number;
  readonly log: Logger;
  /** Called after DISC or `leave`, once all requests have their replies. */
  readonly ended: () => void;
  /** Called when input that `receive` left can be consumed. */
  readonly resume: () => void;
}

/** A write whose payload has not arrived completely. */
type Incoming =
  | { readonly request: Request; readonly payload: Payload }
  | { readonly request: Request; readonly error: number; skipBytes: number };

/** From this length on, a system call per payload costs less than a copy. */
const bulkBytesMin = 128 * 1024;
const statusRunsMax = 4096;
/** The length of a READ reply's header. */
const structuredDataBytes = 28;
const simpleDataBytes = 16;

export class Transmission {
  private readonly options: TransmissionOptions;
  private readonly device: NbdDevice;
  private readonly replies: ReplyWriter;
  private readonly meter: IoMeter | undefined;
  private readonly header = Buffer.alloc(requestBytes);
  private headerFilled = 0;
  private incoming: Incoming | undefined;
  private inFlight = 0;
  private bytesInFlight = 0;
  private held = false;
  private leaving = false;
  private isClosed = false;
  /** Set from `park` to `unpark`. */
  private parked: PromiseWithResolvers<void> | undefined;
  /** The last request was a long write, so the next request probably is too. */
  isBulk = false;

  constructor(options: TransmissionOptions) {
    this.options = options;
    this.device = new ByteDevice(options.attachment.device);
    this.replies = options.replies;
    this.meter = options.attachment.meter;
  }

  /** Returns the bytes consumed; if not all, `resume` follows. `bytes` are not retained. */
  receive(bytes: Buffer): number {
    let at = 0;
    this.meter?.beginBatch();
    while (at < bytes.length && !this.leaving) {
      if (this.mustWait()) {
        this.held = true;
        break;
      }
      if (this.incoming !== undefined) at += this.gather(this.incoming, bytes, at);
      else if (this.headerFilled === 0 && bytes.length - at >= requestBytes) {
        const request = parseRequest(bytes, at);
        at += requestBytes;
        at += this.begin(request, bytes, at);
      } else at += this.gatherHeader(bytes, at);
    }
    this.meter?.endBatch();
    return this.leaving ? bytes.length : at;
  }

  /** Reads the rest of a long payload directly into its destination. True if it is complete. */
  pull(read: (targets: readonly Buffer[]) => number): boolean {
    const { incoming } = this;
    if (incoming === undefined || !('payload' in incoming) || !this.isBulk) return false;
    if (this.leaving || this.full()) return false;
    const { request, payload } = incoming;
    payload.advance(read(payload.targets));
    if (payload.missingBytes > 0) return false;
    this.complete(request, payload);
    return true;
  }

  /** Starts no more requests. `ended` is called once the requests in flight are done. */
  leave(): void {
    this.leaving = true;
    // Input is still read and discarded, to detect the client's disconnect.
    this.options.resume();
    this.wake();
  }

  /** See `MovableConnection`. */
  park(): Promise<void> {
    this.parked ??= Promise.withResolvers();
    const { promise } = this.parked;
    this.wake();
    return promise;
  }

  unpark(): void {
    this.parked = undefined;
    this.wake();
  }

  get isStalled(): boolean {
    return this.inFlight === 0 && !this.isAtRest;
  }

  /** Called when the client has disconnected. Later failures are not logged. */
  end(): void {
    this.isClosed = true;
    this.parked?.resolve();
    if (this.incoming !== undefined && 'payload' in this.incoming) this.incoming.payload.discard();
    this.incoming = undefined;
  }

  noteSent(): void {
    this.wake();
  }

  private get isBetweenRequests(): boolean {
    return this.incoming === undefined && this.headerFilled === 0;
  }

  private get isAtRest(): boolean {
    return this.isBetweenRequests && this.inFlight === 0 && this.replies.unsentBytes === 0;
  }

  private mustWait(): boolean {
    return this.full() || (this.parked !== undefined && this.isBetweenRequests);
  }

  private full(): boolean {
    const { requestsMax, bytesMax } = this.options;
    return (
      this.inFlight >= requestsMax || this.bytesInFlight + this.replies.unsentBytes >= bytesMax
    );
  }

  private gatherHeader(bytes: Buffer, at: number): number {
    const count = Math.min(requestBytes - this.headerFilled, bytes.length - at);
    bytes.copy(this.header, this.headerFilled, at, at + count);
    this.headerFilled += count;
    if (this.headerFilled < requestBytes) return count;
    this.headerFilled = 0;
    return count + this.begin(parseRequest(this.header, 0), bytes, at + count);
  }

  private gather(incoming: Incoming, bytes: Buffer, at: number): number {
    if ('payload' in incoming) {
      const count = incoming.payload.copy(bytes, at);
      if (incoming.payload.missingBytes === 0) this.complete(incoming.request, incoming.payload);
      return count;
    }
    const count = Math.min(incoming.skipBytes, bytes.length - at);
    incoming.skipBytes -= count;
    if (incoming.skipBytes > 0) return count;
    this.incoming = undefined;
    this.replies.simple(incoming.request, incoming.error);
    return count;
  }

  private complete(request: Request, payload: Payload): void {
    this.incoming = undefined;
    let buffer: Buffer | undefined;
    try {
      buffer = payload.commit();
    } catch (error) {
      payload.discard();
      this.refuse(request, this.numberOf(error));
      return;
    }
    if (buffer === undefined) this.acknowledge(request);
    else this.write(request, buffer, 0, true);
  }

  /** Starts a request, and returns the number of payload bytes consumed. */
  private begin(request: Request, bytes: Buffer, at: number): number {
    const error = this.refusal(request);
    this.isBulk = error === 0 && request.type === command.write && request.length >= bulkBytesMin;
    const counts = this.options.counts[request.type];
    if (counts !== undefined && error === 0) {
      counts.requests.value += 1;
      if (counts.bytes !== undefined) counts.bytes.value += request.length;
    }
    if (error === 0) this.meter?.count(request.type, request.length);
    if (request.type === command.write) return this.beginWrite(request, error, bytes, at);
    if (error !== 0) this.refuse(request, error);
    else this.carryOut(request);
    return 0;
  }

  private beginWrite(request: Request, error: number, bytes: Buffer, at: number): number {
    // Disconnect instead of skipping the payload, which would let any client waste our time.
    if (request.length > blockSizes.max) throw badRequest('write-too-long');
    if (error === 0 && bytes.length - at >= request.length) {
      this.write(request, bytes, at, false);
      return request.length;
    }
    this.incoming = this.expect(request, error);
    return this.gather(this.incoming, bytes, at);
  }

  private expect(request: Request, error: number): Incoming {
    const skipBytes = request.length;
    if (error !== 0) return { request, error, skipBytes };
    try {
      return { request, payload: new Payload(request, this.device, this.options.buffers) };
    } catch (failure) {
      return { request, error: this.numberOf(failure), skipBytes };
    }
  }

  /** The NBD error for an invalid request, or 0. */
  private refusal(request: Request): number {
    const { type, flags, offset, length } = request;
    const known = knownFlags[type];
    if (known === undefined || (flags & ~known) !== 0) return errorNumber.invalid;
    if (type === command.disconnect || type === command.flush) return 0;
    const writing = type === command.write || type === command.writeZeroes;
    const changing = writing || type === command.trim;
    if (changing && this.options.attachment.readOnly) return errorNumber.notPermitted;
    if (offset + length > this.device.sizeBytes)
      return writing ? errorNumber.noSpace : errorNumber.invalid;
    if (type === command.read && length > blockSizes.max) return errorNumber.overflow;
    if (type !== command.blockStatus) return 0;
    const chosen =
      this.options.structured && this.options.contexts.some((one) => one !== undefined);
    return chosen && length > 0 ? 0 : errorNumber.invalid;
  }

  private carryOut(request: Request): void {
    const { type, offset, length } = request;
    switch (type) {
      case command.read:
        this.read(request);
        return;
      case command.disconnect:
        this.options.attachment.noteEnd?.('closed');
        this.leaving = true;
        this.wake();
        return;
      case command.flush:
        this.later(request, 0, () => this.device.flush());
        return;
      case command.trim: {
        // TRIM may leave partial sectors unchanged.
        const { start, bytes } = containedSectors(offset, length);
        this.zero({ ...request, offset: start, length: bytes });
        return;
      }
      case command.writeZeroes:
        this.zero(request);
        return;
      case command.cache:
        this.now(request, () => this.device.prefetch(offset, length));
        return;
      default:
        this.status(request);
    }
  }

  private read(request: Request): void {
    const { offset, length } = request;
    const { structured } = this.options;
    const head = structured ? structuredDataBytes : simpleDataBytes;
    let own: Buffer;
    try {
      if (structured && length === 0) {
        this.replies.none(request);
        return;
      }
      if (structured && this.device.isHole(offset, length)) {
        this.replies.hole(request, offset, length);
        return;
      }
      const slot = length < bulkBytesMin ? this.replies.reserve(head + length) : undefined;
      if (slot !== undefined && this.device.readNow(offset, length, slot.buffer, slot.at + head)) {
        writeReadHead(slot.buffer, slot.at, request, structured);
        this.replies.commit(head + length);
        return;
      }
      // A long read makes both attempts in one buffer, so its canaries are planted once.
      own = this.replies.reserveOwn(head + length);
      if (slot === undefined && this.device.readNow(offset, length, own, head)) {
        writeReadHead(own, 0, request, structured);
        this.replies.own(own);
        return;
      }
    } catch (error) {
      this.refuse(request, this.numberOf(error));
      return;
    }
    // After a failed read the buffer is not reused, in case part of the read still writes to it.
    const sinceMs = this.hold(length);
    this.device.read(offset, length, own, head).then(
      () => {
        writeReadHead(own, 0, request, structured);
        try {
          this.replies.own(own);
        } catch (error) {
          this.refuse(request, this.numberOf(error));
        }
        this.letGo(request, length, sinceMs);
      },
      (error: unknown) => {
        this.refuse(request, this.numberOf(error));
        this.letGo(request, length, sinceMs);
      },
    );
  }

  /** `owned`: `source` is a pooled buffer, to be returned once the device has the data. */
  private write(request: Request, source: Buffer, from: number, owned: boolean): void {
    const { offset, length, flags } = request;
    const { buffers } = this.options;
    try {
      if (this.device.writeNow(offset, source, from, length)) {
        if (owned) buffers.giveBack(source);
        this.acknowledge(request);
        return;
      }
    } catch (error) {
      this.refuse(request, this.numberOf(error));
      return;
    }
    // The receive buffer is reused before the device accepts the write, so copy the payload.
    const payload = owned ? source : buffers.take(length);
    if (!owned) source.copy(payload, 0, from, from + length);
    this.later(request, length, async () => {
      await this.device.write(offset, payload, 0, length);
      buffers.giveBack(payload);
      if (this.mustFlush(flags)) await this.device.flush();
    });
  }

  private acknowledge(request: Request): void {
    if (this.mustFlush(request.flags))
      this.later(request, request.length, () => this.device.flush());
    else this.replies.simple(request, 0);
  }

  private zero(request: Request): void {
    const { offset, length, flags } = request;
    try {
      if (!this.mustFlush(flags) && this.device.zeroNow(offset, length)) {
        this.replies.simple(request, 0);
        return;
      }
    } catch (error) {
      this.refuse(request, this.numberOf(error));
      return;
    }
    this.later(request, 0, async () => {
      await this.device.zero(offset, length);
      if (this.mustFlush(flags)) await this.device.flush();
    });
  }

  private mustFlush(flags: number): boolean {
    return (flags & commandFlag.fua) !== 0 || this.options.attachment.isWriteThrough?.() === true;
  }

  private status(request: Request): void {
    const { contexts } = this.options;
    const last = contexts.findLastIndex((name) => name !== undefined);
    try {
      const statuses = contexts.map((name, index) =>
        name === undefined ? undefined : this.runsOf(request, name, index),
      );
      for (const [index, runs] of statuses.entries()) {
        if (runs === undefined) continue;
        const id = baseAllocationId + index;
        this.replies.blockStatus(request, { id, runs, done: index === last });
      }
    } catch (error) {
      this.refuse(request, this.numberOf(error));
    }
  }

  private runsOf(request: Request, context: string, index: number): readonly StatusRun[] {
    const { offset, length, flags } = request;
    const runsMax = (flags & commandFlag.requestOne) !== 0 ? 1 : statusRunsMax;
    if (index > 0) {
      const { start, bytes } = enclosingSectors(offset, length);
      const statuses = this.options.attachment.status(context, start, bytes, runsMax);
      return trimRuns(statuses, offset - start, length);
    }
    const runs = this.device.allocation(offset, length, runsMax);
    return runs.map(({ bytes, hole }) => ({ bytes, flags: hole ? holeStatus : 0 }));
  }

  private now(request: Request, work: () => void): void {
    try {
      work();
      this.replies.simple(request, 0);
    } catch (error) {
      this.refuse(request, this.numberOf(error));
    }
  }

  /** Runs an asynchronous request, and replies when it completes. */
  private later(request: Request, bytes: number, work: () => Promise<void>): void {
    const sinceMs = this.hold(bytes);
    const answer = (error: number) => {
      this.replies.simple(request, error);
      this.letGo(request, bytes, sinceMs);
    };
    try {
      work().then(
        () => answer(0),
        (error: unknown) => answer(this.numberOf(error)),
      );
    } catch (error) {
      answer(this.numberOf(error));
    }
  }

  private refuse(request: Request, error: number): void {
    const needsChunk = request.type === command.read || request.type === command.blockStatus;
    if (this.options.structured && needsChunk) this.replies.structuredError(request, error);
    else this.replies.simple(request, error);
  }

  /** Returns the time at which the wait began. */
  private hold(bytes: number): number {
    this.inFlight++;
    this.bytesInFlight += bytes;
    return this.meter?.beginWait() ?? 0;
  }

  private letGo({ type }: Request, bytes: number, sinceMs: number): void {
    this.meter?.endWait(type, sinceMs);
    this.inFlight--;
    this.bytesInFlight -= bytes;
    this.wake();
  }

  private wake(): void {
    if (this.leaving && this.inFlight === 0) {
      this.replies.flush();
      this.options.ended();
      this.parked?.resolve();
      return;
    }
    if (this.parked !== undefined && this.isAtRest) this.parked.resolve();
    if (!this.held || this.mustWait()) return;
    this.held = false;
    this.options.resume();
  }

  private numberOf(error: unknown): number {
    if (!isFailure(error) || error.kind === 'bug') throw error;
    if (error.kind === 'invalid') return errorNumber.invalid;
    if (!this.isClosed) this.options.log.warn({ err: error }, 'an NBD request failed');
    if (['store-full', 'device-full'].includes(error.code)) return errorNumber.noSpace;
    if (error.kind === 'closed') return errorNumber.shutdown;
    return error.kind === 'denied' ? errorNumber.notPermitted : errorNumber.io;
  }
}
