/** The request and response types of the pipeline. */
import type { IncomingHttpHeaders } from 'node:http';
import type { BodySource } from '#objects';
import type { RefusalTrace } from './access/decision.ts';

export interface ExchangeBody extends BodySource {
  /** `Content-Length`; undefined for a chunked body. */
  readonly length: number | undefined;
  readonly isDone: boolean;
  readonly takenBytes?: number;
  /** The whole body, when it is at most `maxBytes`; `body-too-large` otherwise. */
  whole(maxBytes: number): Promise<Buffer>;
  /** The trailers of a chunked body, once it has ended: name, value, … */
  readonly trailers?: readonly string[];
}

export interface Exchange {
  readonly method: string;
  /** Not decoded. */
  readonly url: string;
  /** The path before `url` if one address serves several APIs, such as `/s3`. */
  readonly prefix?: string | undefined;
  /** The host name selects the account, so no other account's pages have this origin. */
  readonly hasOwnHost?: true;
  /** Lower-case names; values as bytes (latin1). */
  readonly headers: IncomingHttpHeaders;
  /** Name, value, name, value …, as received. */
  readonly rawHeaders: readonly string[];
  readonly body: ExchangeBody;
  /** `tx…`, included in every response and log line. */
  readonly transactionId: string;
  readonly startedMs: number;
  /** The client: the other end of the connection, or the one that a trusted proxy names. */
  readonly peer?: { readonly remoteAddress?: string | undefined } | undefined;
  readonly secure: boolean;
  /** Counts the request against its account's share, or its address's. Fails `busy` above it. */
  admit?(account: string | undefined): void;
  /** Set by Swift's dispatcher. Throws for a header that the route does not declare. */
  readonly checkHeader?: (name: string) => void;
  /** For the log; set after authentication. */
  account?: string;
  /** The account and container, set once the path is parsed. */
  addressed?: { readonly account: string; readonly container?: string; readonly object?: string };
  failure?: unknown;
  /** Set by the pipeline, and shared with subrequests. */
  trace?: RefusalTrace;
}

export type ReplyHeaders = Readonly<Record<string, string | number>>;

export interface Reply {
  readonly status: number;
  /** Values are bytes (latin1). `content-length` is added for strings and buffers. */
  readonly headers: ReplyHeaders;
  /** A stream's length must be in `content-length`. */
  readonly body?: string | Buffer | AsyncIterable<Buffer>;
}

/** A dialect or a part of the pipeline. It never throws once the failure stage wraps it. */
export type Handler = (exchange: Exchange) => Promise<Reply>;

export type Stage = (exchange: Exchange, next: Handler) => Promise<Reply>;

export async function* singleChunk(chunk: Buffer): AsyncGenerator<Buffer, void, undefined> {
  if (chunk.length > 0) yield chunk;
}
