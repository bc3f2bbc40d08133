/**
 * In an HTTP worker: hands each request to the main thread, and its answer back to the HTTP server.
 *
 *  1. The head goes at once, and as much of the body as the other end takes unasked: a small request is one message.
 *  2. The answer comes, whole or in pieces.
 *  3. When the client has it, or is gone, both ends forget the request.
 */
import { Buffer } from 'node:buffer';
import type { MessagePort } from 'node:worker_threads';
import { Failure } from '#common';
import type { Exchange, Handler, Reply } from '../exchange.ts';
import { WireBody } from '../wire-body.ts';
import { BodyLine } from './body-line.ts';
import type { Answer, MainSays, WorkerSays } from './messages.ts';
import { Turns } from './turns.ts';

const plain = { isAwaited: false, isSummed: false };

/** Below this a body is one message, which its sum should not make two. */
const summedBytesMin = 65_536;

/** An object's bytes as they are: not in chunks with signatures of their own, whose framing is removed elsewhere. */
function isWorthSumming({ method, headers, body }: Exchange): boolean {
  const hash = headers['x-amz-content-sha256'];
  const isFramed = typeof hash === 'string' && hash.startsWith('STREAMING');
  return method === 'PUT' && !isFramed && (body.length ?? summedBytesMin) >= summedBytesMin;
}

interface Waiting {
  readonly resolve: (reply: Reply) => void;
  readonly reject: (failure: Failure) => void;
}

export class Forwarder {
  private readonly turns: Turns<WorkerSays, MainSays>;
  private readonly bodies: BodyLine;
  private readonly waiting = new Map<number, Waiting>();
  private lastId = 0;

  constructor(port: MessagePort) {
    this.turns = new Turns<WorkerSays, MainSays>(port, (heard) => this.hear(heard));
    this.bodies = new BodyLine((...said) => this.turns.say(...said));
  }

  /** A dialect of the main thread. */
  handler(listener: string): Handler {
    return async (exchange) => {
      const id = ++this.lastId;
      const reply = this.answer(id);
      this.ask(id, listener, exchange);
      return await reply;
    };
  }

  refuser(listener: string): (status: number, reason: string) => Promise<Reply> {
    return (status, reason) => {
      const id = ++this.lastId;
      this.turns.say({ say: 'refuse', id, listener, status, reason });
      return this.answer(id);
    };
  }

  note(facts: Readonly<Record<string, unknown>>, text: string): void {
    this.turns.say({ say: 'note', facts, text });
  }

  private answer(id: number): Promise<Reply> {
    return new Promise((resolve, reject) => {
      this.waiting.set(id, { resolve, reject });
    });
  }

  private ask(id: number, listener: string, exchange: Exchange): void {
    const { method, url, headers, rawHeaders, transactionId, secure, body, peer } = exchange;
    const isAwaited = body instanceof WireBody && body.isAwaited;
    const isSummed = isWorthSumming(exchange);
    this.turns.say({
      say: 'ask',
      id,
      listener,
      method,
      url,
      headers,
      rawHeaders,
      transactionId,
      secure,
      remoteAddress: peer?.remoteAddress,
      length: body.length,
      isAwaited,
      isSummed,
    });
    if (body.length === 0) return;
    const trailers = () => body.trailers ?? [];
    this.bodies.send({ id, pieces: body, isAwaited, isSummed, trailers });
  }

  private hear(heard: MainSays): void {
    if (heard.say === 'answer') this.settle(heard.id)?.resolve(this.replyOf(heard));
    else if (heard.say === 'failed') {
      this.settle(heard.id)?.reject(new Failure('closed', 'no-answer', heard.reason));
      this.over(heard.id);
    } else this.bodies.hear(heard);
  }

  private settle(id: number): Waiting | undefined {
    const waiting = this.waiting.get(id);
    this.waiting.delete(id);
    return waiting;
  }

  private replyOf({ id, status, headers, body }: Answer): Reply {
    const release = () => this.over(id);
    if (body === undefined)
      return { status, headers, body: this.bodies.receive(id, undefined, plain), release };
    const content = typeof body === 'string' ? body : Buffer.from(body.buffer);
    return { status, headers, body: content, release };
  }

  private over(id: number): void {
    this.bodies.over(id);
    this.turns.say({ say: 'over', id });
  }
}
