/** Sends a body to another thread, within the receiver's flow-control window. */
import { Buffer } from 'node:buffer';
import { giveBack, isFailure, type Lender, Md5, messageOf, takeOver } from '#common';
import type { Broken, OfBody } from './messages.ts';

export interface SenderParts {
  readonly id: number;
  /** `leaving` is called before the memory goes. */
  readonly say: (what: OfBody, memory?: ArrayBuffer, leaving?: () => void) => void;
  /** The number by which a lender gets its memory back. */
  readonly numberOf: (lender: Lender) => number;
  /** Bytes that the other end takes before it says more. */
  readonly room: number;
  /** Its MD5 is sent with its end. */
  readonly isSummed: boolean;
}

export class BodySender {
  private readonly parts: SenderParts;
  private room: number;
  private readonly md5: Md5 | undefined;
  private isStopped = false;
  private wake: (() => void) | undefined;

  constructor(parts: SenderParts) {
    this.parts = parts;
    this.room = parts.room;
    if (parts.isSummed) this.md5 = new Md5();
  }

  more(bytes: number): void {
    this.room += bytes;
    if (this.room > 0) this.stir();
  }

  /** Nobody wants the rest. */
  stop(): void {
    this.isStopped = true;
    this.md5?.drop();
    this.stir();
  }

  /** Never throws: the other end is told. */
  async send(body: AsyncIterable<Buffer>, trailers: () => readonly string[]): Promise<void> {
    const { id, say } = this.parts;
    const pieces = body[Symbol.asyncIterator]();
    try {
      for (;;) {
        while (this.room <= 0 && !this.isStopped) await this.woken();
        if (this.isStopped) break;
        const next = await pieces.next();
        if (next.done === true) {
          const sum = this.md5 === undefined ? {} : { md5: this.md5.digest() };
          return say({ say: 'end', id, trailers: trailers(), ...sum });
        }
        if (this.isStopped) {
          giveBack(next.value);
          break;
        }
        this.sendPiece(next.value);
      }
      await pieces.return?.();
    } catch (error) {
      say(broken(id, error));
    }
  }

  private sendPiece(piece: Buffer): void {
    const { id, say, numberOf } = this.parts;
    this.room -= piece.length;
    const taken = takeOver(piece);
    const bytes = taken?.bytes ?? copied(piece);
    // Other parts of the same memory are still looked at: it goes back with the last of them.
    if (taken === undefined) giveBack(piece);
    const lender = taken?.lender === undefined ? {} : { lender: numberOf(taken.lender) };
    this.md5?.update(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
    say({ say: 'piece', id, bytes, ...lender }, bytes.buffer, this.leaving);
  }

  /** Bodies whose pieces go in the same turn are summed together. */
  private readonly leaving = (): void => this.md5?.settle();

  private woken(): Promise<void> {
    return new Promise((resolve) => {
      this.wake = resolve;
    });
  }

  private stir(): void {
    const { wake } = this;
    this.wake = undefined;
    wake?.();
  }
}

/** A copy of these bytes alone: a view that is sent takes all memory behind it along. */
export function copied(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  return new Uint8Array(bytes);
}

function broken(id: number, error: unknown): Broken {
  const message = messageOf(error);
  return isFailure(error)
    ? { say: 'broken', id, kind: error.kind, code: error.code, message }
    : { say: 'broken', id, kind: 'bug', code: 'unexpected', message };
}
