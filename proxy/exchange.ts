/** The request and response types of the pipeline. */
import type { BodySource } from '#objects';
import type { AccessTrace, Sent } from './access/caller.ts';
import type { Arrival } from './admission/find-payer.ts';
import type { BodyPace, Ticket } from './admission/ticket.ts';
import type { Identity } from './authenticator.ts';
import type { Deletion } from './request-log/blocks.ts';

export interface ExchangeBody extends BodySource {
  /** `Content-Length`; undefined for a chunked body. */
  readonly length: number | undefined;
  readonly isDone: boolean;
  readonly takenBytes?: number;
  /** Set by admission while the body is still arriving. */
  pace?: BodyPace | undefined;
  /** Fails the reader of a body that is still arriving. */
  interrupt?(failure: Error): void;
  /** The whole body, when it is at most `maxBytes`; `body-too-large` otherwise. */
  whole(maxBytes: number): Promise<Buffer>;
  /** The trailers of a chunked body, once it has ended: name, value, … */
  readonly trailers?: readonly string[];
}

export interface Exchange extends Sent {
  readonly method: string;
  /** Not decoded. */
  readonly url: string;
  /** The path before `url` if one address serves several APIs, such as `/s3`. */
  readonly prefix?: string | undefined;
  /** The host name or the port selects the account, so no other account has this origin. */
  readonly hasOwnHost?: true;
  /** Name, value, name, value …, as received. */
  readonly rawHeaders: readonly string[];
  readonly body: ExchangeBody;
  /** `tx…`, included in every response and log line. */
  readonly transactionId: string;
  readonly startedMs: number;
  /** The port at which the connection arrived. */
  readonly localPort?: number | undefined;
  /** Waits until the request may start, or fails `busy`. A further call names a new sender. */
  admit?(arrival: Arrival): Ticket | Promise<Ticket>;
  /** Keeps the connection from being closed for room. False if the tenant has too many. */
  keepConnection?(tenant: string): boolean;
  /** Call this while a rate limit holds the request up, so that its client goes on waiting. */
  keepAlive?(): void;
  /** Set by Swift, and shared with subrequests. */
  ticket?: Ticket | undefined;
  /**
   * How long the request has waited for its tenant's queue and rate limits. Absent if it has not.
   */
  queuedMs?: number;
  /** Set by Swift's dispatcher. Throws for a header that the route does not declare. */
  readonly checkHeader?: (name: string) => void;
  /** For the log; set after authentication. */
  account?: string;
  failure?: unknown;
  /** Set by the server, and shared with subrequests. */
  trace?: Trace;
}

/** What a dialect has learned about a request, for the request log. */
export interface Trace extends AccessTrace {
  operation?: string | undefined;
  deletions?: Deletion[];
  /** The call of IAM or STS, which are all one `operation`. */
  queryAction?: string;
  /** Settles at the end of work that continues after the client leaves. It never rejects. */
  work?: Promise<unknown>;
  /** Set by Swift, whose subrequests may have another method. */
  method?: string;
  caller?:
    | {
        readonly identity: Identity | undefined;
        readonly accessKey?: string;
        readonly session?: { readonly base: string };
      }
    | undefined;
  /** The access key of a request that failed to authenticate, or its digest. */
  claimedKey?: string | undefined;
  /** The owner of the bucket. */
  account?: string | undefined;
}

/** A request whose response has been sent, or has failed. */
export interface Ended {
  readonly exchange: Exchange;
  readonly trace: Trace;
  readonly reply: Reply;
  readonly body: Readonly<Record<'takenBytes' | 'sentBytes' | 'clientMs', number>>;
  /** How long it took until the response began. */
  readonly responseMs: number;
  readonly isAborted: boolean;
  readonly isHealthCheck: boolean;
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
