/**
 * Streaming multi-buffer MD5: hashing eight bodies together costs less than half as much.
 *
 * 1. `update` queues a chunk until eight bodies have enough data.
 * 2. `settle` and `digest` hash this body's queue immediately, along with those of others, so no caller waits for another.
 * 3. A body that starts alone uses OpenSSL, which is faster for one stream. Its state cannot move to a lane later.
 *
 * Invariant: a chunk is not modified until `settle` or `release`. Detached memory is detected, but overwritten memory is not.
 */
import { strict as assert } from 'node:assert';
import { Buffer } from 'node:buffer';
import { createHash, type Hash } from 'node:crypto';
import { giveBack } from '../lent-buffers.ts';
import { advanceLanes, type Lane } from './lanes.ts';
import { lanesMax } from './md5-module.ts';

const blockBytes = 64;
/** Less than this is worth neither a lane nor company. */
const worthwhileBytes = 8_192;
/** With fewer, each by itself is cheaper. */
const lanesMin = 3;
/** What one body may have waiting. */
const waitingBytesMax = 1_048_576;

/** Pieces that are done with are forgotten so many at a time. */
const doneMax = 256;

/** The bodies of this thread that have something worthwhile waiting. */
const waiting = new Set<Md5>();

export class Md5 implements Lane {
  readonly state = Int32Array.of(0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476);
  private size = 0;
  private waitingBytes = 0;
  private pieces: Buffer[] = [];
  /** The first that is not done with, and how far it is. */
  private next = 0;
  private offset = 0;
  /** Pieces that nobody else needs: their memory goes back with their sum. */
  private readonly released = new Set<Buffer>();
  private hasBegun = false;
  private alone: Hash | undefined;

  update(piece: Buffer): void {
    this.size += piece.length;
    if (this.alone !== undefined) {
      this.alone.update(piece);
      return;
    }
    if (piece.length > 0) this.wait(piece);
    if (waiting.size >= lanesMax) together([...waiting]);
    else if (this.waitingBytes > waitingBytesMax) this.settle();
  }

  /** From now on the memory of the pieces may be used for something else. */
  settle(): void {
    while (this.waitingBytes >= blockBytes) {
      const company = this.waitingBytes < worthwhileBytes ? [] : companyOf(this);
      if (company.length >= lanesMin) together(company);
      else if (this.hasBegun) together([this]);
      else this.leaveAlone();
    }
    if (this.waitingBytes > 0) this.wait(this.takeRest());
  }

  /** For a moment in which its caller only waits: a body that is the only one has nothing to gain by putting its sum off. */
  settleIfAlone(): void {
    if (waiting.size === 1 && waiting.has(this)) this.settle();
  }

  /** Of a piece that came by `update`: its memory goes back to who lent it, now or as soon as it is summed. */
  release(piece: Buffer): void {
    if (this.pieces.includes(piece, this.next)) this.released.add(piece);
    else giveBack(piece);
  }

  /** Hex; nothing can follow. */
  digest(): string {
    this.settle();
    if (!this.hasBegun && this.alone === undefined) this.leaveAlone();
    if (this.alone !== undefined) return this.alone.digest('hex');
    this.wait(endOf(this.takeRest(), this.size));
    together([this]);
    return Buffer.from(this.state.buffer).toString('hex');
  }

  /** Nobody wants the sum. */
  drop(): void {
    for (const piece of this.released) giveBack(piece);
    this.released.clear();
    this.pieces = [];
    this.next = 0;
    this.offset = 0;
    this.waitingBytes = 0;
    waiting.delete(this);
  }

  /** Whole blocks that wait. */
  get readyBytes(): number {
    return this.waitingBytes - (this.waitingBytes % blockBytes);
  }

  /** Together with others, or before them. */
  begin(): void {
    this.hasBegun = true;
  }

  moveTo(target: Buffer, at: number, bytes: number): void {
    for (let moved = 0; moved < bytes; ) {
      const piece = this.pieces[this.next] ?? nothing;
      assert(this.offset < piece.length, isGone);
      const taken = piece.copy(target, at + moved, this.offset, this.offset + bytes - moved);
      moved += taken;
      this.offset += taken;
      if (this.offset < piece.length) continue;
      if (this.released.delete(piece)) giveBack(piece);
      this.pieces[this.next] = nothing;
      this.next += 1;
      this.offset = 0;
    }
    this.waitingBytes -= bytes;
    if (this.next >= doneMax) {
      this.pieces.splice(0, this.next);
      this.next = 0;
    }
    if (this.waitingBytes === 0) this.drop();
    else if (this.waitingBytes < worthwhileBytes) waiting.delete(this);
  }

  private wait(piece: Buffer): void {
    this.pieces.push(piece);
    this.waitingBytes += piece.length;
    if (this.waitingBytes >= worthwhileBytes) waiting.add(this);
  }

  private takeRest(): Buffer {
    const rest = Buffer.alloc(this.waitingBytes);
    this.moveTo(rest, 0, rest.length);
    return rest;
  }

  private leaveAlone(): void {
    this.alone = createHash('md5');
    for (const piece of this.pieces) {
      assert(piece.length > 0, isGone);
      this.alone.update(piece);
    }
    this.drop();
  }
}

const nothing = Buffer.alloc(0);
const isGone = 'a buffer was released before it was hashed';

/** This one first. */
function companyOf(one: Md5): readonly Md5[] {
  return [one, ...[...waiting].filter((other) => other !== one).slice(0, lanesMax - 1)];
}

/** As far as all of them have something. */
function together(lanes: readonly Md5[]): void {
  for (const lane of lanes) lane.begin();
  advanceLanes(lanes, Math.min(...lanes.map(({ readyBytes }) => readyBytes)));
}

/** The last block or two: a bit, zeroes, and how many bits there were (RFC 1321, 3.1 and 3.2). */
function endOf(rest: Buffer, size: number): Buffer {
  const end = Buffer.alloc(rest.length + 9 > blockBytes ? 2 * blockBytes : blockBytes);
  rest.copy(end);
  end[rest.length] = 0x80;
  end.writeUInt32LE((size * 8) % 2 ** 32, end.length - 8);
  end.writeUInt32LE(Math.floor(size / 2 ** 29), end.length - 4);
  return end;
}
