/**
 * The one HTTP client of tests. Each request gets a connection of its own: a pooled one can be
 * closed by the server while the test's thread is busy, and the next request on it then fails.
 * Requests still ask for keep-alive, as those of real clients do.
 */
import { lookup } from 'node:dns';
import type { LookupFunction } from 'node:net';
import { Client, Dispatcher, Dispatcher1Wrapper, request as undiciRequest } from 'undici';

class ConnectionPerRequest extends Dispatcher {
  readonly #options: Client.Options;

  constructor(options: Client.Options) {
    super();
    this.#options = options;
  }

  override dispatch(options: Dispatcher.DispatchOptions, handler: Dispatcher.DispatchHandler) {
    const client = new Client(options.origin ?? '', this.#options);
    client.dispatch(options, handler);
    // It closes once the response has been read.
    void client.close();
    return true;
  }
}

/** Browsers resolve names below `localhost` themselves, and not every system does. */
const lookUpAsBrowser: LookupFunction = (name, options, found) =>
  lookup(name.endsWith('.localhost') ? '127.0.0.1' : name, options, found);

/** A `dispatcher` for tests that need a CA or a socket path. It has no timeout of its own. */
export const connectWith = (connect: Client.Options['connect'] = {}): Dispatcher =>
  new ConnectionPerRequest({
    connect:
      typeof connect === 'function' ? connect : { timeout: 0, lookup: lookUpAsBrowser, ...connect },
    headersTimeout: 0,
    bodyTimeout: 0,
    allowH2: false,
  });

const dispatcher = connectWith();
// Node.js brings an older undici, which calls its dispatcher in the older way.
const forFetch = { dispatcher: new Dispatcher1Wrapper(dispatcher) } as unknown as RequestInit;

export const fetch: typeof globalThis.fetch = (input, init) =>
  globalThis.fetch(input, { ...forFetch, ...init });

/** Unlike `fetch`, it sends any header, follows no redirect and decodes no body. */
export const request: typeof undiciRequest = (url, options) =>
  undiciRequest(url, { dispatcher, ...options });
