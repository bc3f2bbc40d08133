/** The S3 requests of one login. They pass S3's pipeline, so every rule of S3 applies to them. */
import { Buffer } from 'node:buffer';
import {
  assert,
  type Clock,
  giveBack,
  type MemoryBudget,
  type Random,
  randomHex,
  type SpareMemory,
} from '#common';
import type { ObjectService } from '#objects';
import type { Ended, ExchangeBody, Handler, Reply } from '../exchange.ts';
import type { Dispatch, S3Exchange } from '../s3/context.ts';
import { S3Failure } from '../s3/reply/s3-failure.ts';
import { checkedKey, type S3Address } from '../s3/request/address.ts';
import type { Caller } from '../s3/request/request.ts';
import { routes } from '../s3/routes.ts';
import { SubRequestBody } from '../sub-request-body.ts';

export interface RequestParts {
  /** S3's pipeline. */
  readonly handler: Handler;
  readonly ended: (ended: Ended) => void;
  readonly objects: ObjectService;
  readonly memoryBudget: MemoryBudget;
  readonly clock: Clock;
  readonly random: Random;
}

export interface Call extends S3Address {
  readonly operation: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: ExchangeBody;
  /** Replaces the operation's route, and authorizes itself. */
  readonly run?: Dispatch;
  /** Receives the request. */
  readonly grant?: { opened: Parameters<Dispatch> | undefined };
}

/** A successful response, which holds memory until it is closed. */
export interface Answer {
  readonly headers: Reply['headers'];
  /** The chunks are lent. Undefined at the end. */
  next(): Promise<Buffer | undefined>;
  close(): Promise<void>;
}

interface Peer {
  readonly account: string;
  readonly address: string;
}

const routesByName = Map.groupBy(routes, ({ operation }) => operation);
const noBody = Buffer.alloc(0);

export class S3Requests {
  readonly parts: RequestParts;
  /** With the key's present rights. It fails once the key has stopped working. */
  readonly findCaller: () => Promise<Caller>;
  private readonly peer: Peer;

  constructor(parts: RequestParts, findCaller: () => Promise<Caller>, peer: Peer) {
    this.parts = parts;
    this.findCaller = findCaller;
    this.peer = peer;
  }

  /** For a buffer that makes the session faster. Undefined if the budget has no room for it. */
  takeSpare(bytes: number): SpareMemory | undefined {
    const [{ spare }, { account }] = [this.parts.memoryBudget, this.peer];
    if (!spare.tryTake(account, bytes)) return undefined;
    return { bytes, release: () => spare.release(account, bytes) };
  }

  /** For a response that is a document, or empty. */
  async send(call: Call): Promise<{ readonly headers: Reply['headers']; readonly body: Buffer }> {
    const answer = await this.open(call);
    try {
      const chunks: Buffer[] = [];
      for (let chunk = await answer.next(); chunk; chunk = await answer.next()) chunks.push(chunk);
      return { headers: answer.headers, body: Buffer.concat(chunks) };
    } finally {
      await answer.close();
    }
  }

  async open(call: Call): Promise<Answer> {
    const { handler, ended, clock, memoryBudget } = this.parts;
    const caller = await this.findCaller();
    const exchange = this.exchangeOf(call, caller);
    const transfer = memoryBudget.begin(caller.account);
    const reply = await transfer.run(() => handler(exchange));
    const responseMs = clock.monotonicMs() - exchange.startedMs;
    const content = exchange.method === 'HEAD' ? noBody : (reply.body ?? noBody);
    const isWhole = typeof content === 'string' || Buffer.isBuffer(content);
    const chunks = isWhole ? [Buffer.from(content)].values() : content[Symbol.asyncIterator]();
    let [sentBytes, isAborted] = [0, !isWhole];
    const answer: Answer = {
      headers: reply.headers,
      next: async () => {
        const { done, value } = await transfer.run(() => chunks.next());
        if (done) isAborted = false;
        else sentBytes += value.length;
        memoryBudget.noteUsed(value?.length ?? 0);
        return value;
      },
      close: async () => {
        try {
          // A generator ends its source only once it has started.
          if (isAborted && sentBytes === 0) giveBack((await answer.next()) ?? noBody);
          if (isAborted) await chunks.return?.();
        } finally {
          transfer.end();
          const { trace = {}, body: { takenBytes = 0 } = {} } = exchange;
          const body = { takenBytes, sentBytes, clientMs: 0 };
          ended({ exchange, trace, reply, body, responseMs, isAborted, isHealthCheck: false });
        }
      },
    };
    if (reply.status < 300) return answer;
    await answer.close();
    // Only the stages before S3 refuse without a failure, and only under load.
    throw exchange.failure ?? new S3Failure('SlowDown');
  }

  private exchangeOf(call: Call, caller: Caller): S3Exchange {
    const { operation, bucket, key, query = {}, headers = {} } = call;
    const [route] = routesByName.get(operation) ?? [];
    assert(route?.run !== undefined, 'SFTP uses operations that S3 has');
    const dispatch = call.run ?? route.run;
    const path = [bucket, ...checkedKey(key).split('/')].map(encodeURIComponent).join('/');
    return {
      method: route.method,
      url: `/${key === '' ? encodeURIComponent(bucket) : path}`,
      headers,
      rawHeaders: Object.entries(headers).flat(),
      body: call.body ?? new SubRequestBody(noBody, 0),
      transactionId: `tx${randomHex(this.parts.random, 12)}`,
      startedMs: this.parts.clock.monotonicMs(),
      peer: { remoteAddress: this.peer.address },
      secure: true,
      delegation: {
        ...{ caller, operation, address: { bucket, key }, query: new Map(Object.entries(query)) },
        run: (request, services) => {
          services.keyUses.note(caller, 's3', request.nowMs);
          if (call.grant) call.grant.opened = [request, services];
          return dispatch(request, services);
        },
      },
    };
  }
}
