/** Sends the requests of `bench features` to one store, and checks every response. */
import { Failure } from '#common';
import { Connection } from '../connection.ts';
import type { HttpRequest } from '../dialect.ts';

/** What a correct response has. */
export interface Expected {
  /** The default is any status of success. */
  readonly status?: readonly number[];
  /** Its length is always compared, and its bytes in a sample of the responses. */
  readonly content?: Buffer | undefined;
  /** Text that the body has so many times. */
  readonly has?: readonly [text: string, times: number];
  /** A response header. Without it, the store has ignored the feature. */
  readonly header?: string | undefined;
}

export interface Call extends Expected {
  readonly origin: string;
  readonly request: HttpRequest;
  readonly isNewConnection?: boolean | undefined;
}

export interface Answer {
  readonly status: number;
  /** Empty for a call with `content`. */
  readonly text: string;
  readonly etag: string | undefined;
}

const comparedEvery = 8;

export const lacks = (what: string): Failure =>
  new Failure('missing', 'bench-lacks', `The store lacks ${what}`);

export class Client implements Disposable {
  readonly #signal: AbortSignal;
  /** The connections without a request, by origin. */
  readonly #idle = new Map<string, Connection[]>();
  #contents = 0;

  constructor(signal: AbortSignal) {
    this.#signal = signal;
  }

  /** Opens connections ahead of a measurement, and has the next content compared. */
  async connect(origin: string, count: number): Promise<void> {
    const request = { method: 'GET', path: '/', headers: {}, body: null } as const;
    const open = () => this.#using({ origin, request }, (one) => one.send(request, false));
    await Promise.all(Array.from({ length: count }, open));
    this.#contents = 0;
  }

  send(call: Call): Promise<Answer> {
    return this.#using(call, async (connection) => {
      const { request, content, header } = call;
      const isCollected = content === undefined || this.#contents++ % comparedEvery === 0;
      const { status, bytes, body } = await connection.send(request, isCollected);
      const text = content !== undefined && status < 300 ? '' : `${body ?? ''}`;
      const what = `${request.method} ${request.path.slice(0, 100)}`;
      if (status === 501) throw lacks(what);
      const fault = findFault(call, { status, bytes, body, text });
      if (fault !== undefined) {
        const message = `${what} returned ${fault}. See the store's log`;
        throw new Failure('corrupt', 'bench-wrong-response', message);
      }
      if (header !== undefined && connection.header(header) === undefined) throw lacks(header);
      return { status, text, etag: connection.header('etag') };
    });
  }

  async #using<T>(call: Call, use: (connection: Connection) => Promise<T>): Promise<T> {
    this.#signal.throwIfAborted();
    const idle = this.#idle.get(call.origin) ?? [];
    this.#idle.set(call.origin, idle);
    const connection = (!call.isNewConnection && idle.pop()) || new Connection(call.origin);
    try {
      return await use(connection);
    } finally {
      if (call.isNewConnection) connection.close();
      else idle.push(connection);
    }
  }

  [Symbol.dispose](): void {
    for (const connection of [...this.#idle.values()].flat()) connection.close();
  }
}

interface Received {
  readonly status: number;
  readonly bytes: number;
  readonly body: Buffer | undefined;
  readonly text: string;
}

function findFault(expected: Expected, { status, bytes, body, text }: Received) {
  const { content, has } = expected;
  // Copies, completions and bulk deletions report their errors below status 200.
  const isSuccess = status < 300 && !text.includes('<Error>');
  if (!(expected.status?.includes(status) ?? isSuccess))
    return `status ${status} ${text.slice(0, 300)}`;
  if (content !== undefined && bytes !== content.length)
    return `${bytes} bytes instead of ${content.length}`;
  if (content !== undefined && body?.equals(content) === false) return 'the wrong content';
  if (has === undefined) return undefined;
  const times = text.split(has[0]).length - 1;
  return times === has[1] ? undefined : `${has[0]} ${times} times instead of ${has[1]}`;
}
