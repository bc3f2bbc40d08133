/** In the main thread: answers the requests that one worker sends, by the dialects that answer the main thread's own. */
import type { MessagePort } from 'node:worker_threads';
import { type Clock, type Logger, messageOf } from '#common';
import type { Exchange, Handler, Reply } from '../exchange.ts';
import { BodyLine } from './body-line.ts';
import { copied } from './body-sender.ts';
import type { Ask, MainSays, Refuse, WorkerSays } from './messages.ts';
import { Turns } from './turns.ts';

/** A dialect behind its pipeline. */
export interface Dialect {
  readonly handler: Handler;
  readonly refuse: (status: number, reason: string) => Promise<Reply>;
}

export interface AnswererParts {
  readonly port: MessagePort;
  readonly dialects: ReadonlyMap<string, Dialect>;
  readonly clock: Clock;
  readonly log: Pick<Logger, 'info'>;
}

export class Answerer {
  private readonly parts: AnswererParts;
  private readonly turns: Turns<MainSays, WorkerSays>;
  private readonly bodies: BodyLine;

  constructor(parts: AnswererParts) {
    this.parts = parts;
    this.turns = new Turns<MainSays, WorkerSays>(parts.port, (heard) => this.hear(heard));
    this.bodies = new BodyLine((...said) => this.turns.say(...said));
  }

  /** The worker is gone, and its clients with it. */
  close(): void {
    this.turns.close();
    this.bodies.close();
  }

  private hear(heard: WorkerSays): void {
    if (heard.say === 'ask')
      void this.answer(heard, ({ handler }) => handler(this.exchangeOf(heard)));
    else if (heard.say === 'refuse')
      void this.answer(heard, ({ refuse }) => refuse(heard.status, heard.reason));
    else if (heard.say === 'over') this.bodies.over(heard.id);
    else if (heard.say === 'note') this.parts.log.info(heard.facts, heard.text);
    else this.bodies.hear(heard);
  }

  private async answer(
    { id, listener, ...asked }: Ask | Refuse,
    ask: (dialect: Dialect) => Promise<Reply>,
  ): Promise<void> {
    try {
      const dialect = this.parts.dialects.get(listener);
      if (dialect === undefined)
        throw new Error(
          `An HTTP worker forwarded a request for the unknown protocol ${listener}. Report this as a bug`,
        );
      const { status, headers, body } = await ask(dialect);
      const isAwaited = 'method' in asked && asked.method === 'HEAD';
      if (body === undefined || typeof body === 'string')
        this.turns.say({ say: 'answer', id, status, headers, body: body ?? '' });
      else if (Buffer.isBuffer(body)) {
        const bytes = copied(body);
        this.turns.say({ say: 'answer', id, status, headers, body: bytes }, bytes.buffer);
      } else {
        this.turns.say({ say: 'answer', id, status, headers });
        this.bodies.send({ id, pieces: body, isAwaited, isSummed: false });
      }
    } catch (error) {
      this.turns.say({ say: 'failed', id, reason: messageOf(error) });
    }
  }

  private exchangeOf(asked: Ask): Exchange {
    const { id, method, url, headers, rawHeaders, transactionId, secure, remoteAddress } = asked;
    return {
      method,
      url,
      headers,
      rawHeaders,
      transactionId,
      secure,
      body: this.bodies.receive(id, asked.length, asked),
      startedMs: this.parts.clock.monotonicMs(),
      peer: { remoteAddress },
    };
  }
}
