/** Counts successful requests and their bytes per container. Metering collects the counts. */
import { Buffer } from 'node:buffer';
import type { Handler } from './exchange.ts';

export interface Traffic {
  readonly requests: number;
  /** From clients. */
  readonly incomingBytes: number;
  readonly outgoingBytes: number;
}

type Counting = { -readonly [Name in keyof Traffic]: Traffic[Name] };

/** By account and container. Account-level requests are under the empty container name. */
export type TrafficByContainer = ReadonlyMap<string, ReadonlyMap<string, Traffic>>;

export class TrafficCounts {
  /** The totals since the start, which `take` does not reset. */
  readonly total = { incomingBytes: 0, outgoingBytes: 0 };
  private accounts = new Map<string, Map<string, Counting>>();

  /** Do not retain the result: `take` replaces the counters. */
  of(account: string, container: string): Counting {
    const containers = this.accounts.getOrInsertComputed(account, () => new Map());
    return containers.getOrInsertComputed(container, () => ({
      requests: 0,
      incomingBytes: 0,
      outgoingBytes: 0,
    }));
  }

  /** Returns and resets the counts. */
  take(): TrafficByContainer {
    const taken = this.accounts;
    this.accounts = new Map();
    return taken;
  }

  add(more: Iterable<readonly [string, ReadonlyMap<string, Traffic>]>): void {
    for (const [account, containers] of more)
      for (const [container, { requests, incomingBytes, outgoingBytes }] of containers) {
        const counting = this.of(account, container);
        counting.requests += requests;
        counting.incomingBytes += incomingBytes;
        counting.outgoingBytes += outgoingBytes;
      }
  }
}

/** Errors are not counted, so that others' requests cost an owner nothing and use no memory. */
export function counted(counts: TrafficCounts, handler: Handler): Handler {
  return async (exchange) => {
    const reply = await handler(exchange);
    const { method, body } = exchange;
    const account = exchange.addressed?.account ?? exchange.account;
    const container = exchange.addressed?.container ?? '';
    if (account === undefined || reply.status >= 400 || method === 'OPTIONS') return reply;
    const counting = counts.of(account, container);
    counting.requests += 1;
    counting.incomingBytes += body.takenBytes ?? 0;
    counts.total.incomingBytes += body.takenBytes ?? 0;
    const content = reply.body;
    if (content === undefined || method === 'HEAD') return reply;
    if (typeof content === 'string' || content instanceof Uint8Array) {
      const bytes = Buffer.byteLength(content);
      counting.outgoingBytes += bytes;
      counts.total.outgoingBytes += bytes;
      return reply;
    }
    const sent = (bytes: number) => {
      counts.of(account, container).outgoingBytes += bytes;
      counts.total.outgoingBytes += bytes;
    };
    return { ...reply, body: countedStream(content, sent) };
  };
}

/** Counted as it is sent, because a client may disconnect early. */
function countedStream(
  content: AsyncIterable<Buffer>,
  sent: (bytes: number) => void,
): AsyncIterable<Buffer> {
  return {
    [Symbol.asyncIterator]: () => {
      const pieces = content[Symbol.asyncIterator]();
      return {
        next: async () => {
          const next = await pieces.next();
          if (next.done !== true) sent(next.value.length);
          return next;
        },
        return: async () => {
          await pieces.return?.();
          return { done: true, value: undefined };
        },
      };
    },
  };
}
