/** The bodies between two threads: those sent from here, and those that come. Each request has at most one of either. */
import { Buffer } from 'node:buffer';
import { type Lender, lendFor } from '#common';
import { BodySender } from './body-sender.ts';
import { FarBody, windowBytes } from './far-body.ts';
import type { OfBody } from './messages.ts';

type Say = (what: OfBody, memory?: ArrayBuffer, leaving?: () => void) => void;

export interface BodyFacts {
  /** The other end asks before anything is sent. */
  readonly isAwaited: boolean;
  /** Its MD5 comes with its end. */
  readonly isSummed: boolean;
}

export interface SentBody extends BodyFacts {
  readonly id: number;
  readonly pieces: AsyncIterable<Buffer>;
  /** Asked at its end. */
  readonly trailers?: () => readonly string[];
}

export class BodyLine {
  private readonly say: Say;
  private readonly sent = new Map<number, BodySender>();
  private readonly coming = new Map<number, FarBody>();
  /** Of this thread, by number: there are few. */
  private readonly lenders: Lender[] = [];
  private isClosed = false;

  constructor(say: Say) {
    this.say = say;
  }

  send({ id, pieces, isAwaited, isSummed, trailers = () => [] }: SentBody): void {
    const { say, numberOf } = this;
    const room = isAwaited ? 0 : windowBytes;
    const sender = new BodySender({ id, say, numberOf, room, isSummed });
    this.sent.set(id, sender);
    if (this.isClosed) this.over(id);
    void sender.send(pieces, trailers);
  }

  receive(id: number, length: number | undefined, facts: BodyFacts): FarBody {
    const more = (bytes: number) => this.say({ say: 'room', id, bytes });
    const body = new FarBody({ ...facts, length, more });
    if (length !== 0) this.coming.set(id, body);
    return body;
  }

  hear(what: OfBody): void {
    if (what.say === 'back') this.lenders[what.lender]?.keep(Buffer.from(what.memory));
    else if (what.say === 'room') this.sent.get(what.id)?.more(what.bytes);
    else {
      const body = this.coming.get(what.id);
      if (what.say === 'piece') body?.comes(this.lent(what.bytes, what.lender));
      else if (what.say === 'end') body?.ends(what);
      else body?.breaks(what);
    }
  }

  /** Nobody speaks of this request any more. */
  over(id: number): void {
    this.sent.get(id)?.stop();
    this.sent.delete(id);
    this.coming.get(id)?.breaks(left);
    this.coming.delete(id);
  }

  /** The other thread is gone. */
  close(): void {
    this.isClosed = true;
    for (const id of [...this.sent.keys(), ...this.coming.keys()]) this.over(id);
  }

  private readonly numberOf = (lender: Lender): number => {
    const known = this.lenders.indexOf(lender);
    return known < 0 ? this.lenders.push(lender) - 1 : known;
  };

  private lent({ buffer, byteOffset, length }: Uint8Array<ArrayBuffer>, lender?: number): Buffer {
    if (lender === undefined) return Buffer.from(buffer, byteOffset, length);
    const keep = (memory: Buffer) => {
      if (memory.buffer instanceof ArrayBuffer)
        this.say({ say: 'back', lender, memory: memory.buffer }, memory.buffer);
    };
    return lendFor({ keep }, Buffer.from(buffer), byteOffset, byteOffset + length);
  }
}

const left = {
  kind: 'closed',
  code: 'body-aborted',
  message: 'The client disconnected before the request body was complete. Send the request again',
} as const;
