/** A request body from Node's parser. The socket pauses once a few chunks are buffered. */
import type { Buffer } from 'node:buffer';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Clock } from '#common';
import { heldBytesMax, WireBody } from './wire-body.ts';

export interface RequestBodyOptions {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly clock: Clock;
  readonly idleMs: number;
  /** The client waits for `100 Continue`, which the first read sends. */
  readonly expectsContinue: boolean;
}

const lengthForm = /^\d{1,15}$/;

export class RequestBody extends WireBody {
  private readonly options: RequestBodyOptions;
  private started = false;
  private isAbandoned = false;

  constructor(options: RequestBodyOptions) {
    super(lengthOf(options.request), options.clock, options.idleMs);
    this.options = options;
  }

  /** Complete once the body has ended. */
  get trailers(): readonly string[] {
    return this.options.request.rawTrailers;
  }

  get isAwaited(): boolean {
    return this.options.expectsContinue && !this.started;
  }

  protected took(): void {
    if (!this.ended && this.heldBytes < heldBytesMax && this.options.request.isPaused())
      this.options.request.resume();
  }

  protected begin(): void {
    if (this.started) return;
    this.started = true;
    const { request, response } = this.options;
    if (this.options.expectsContinue) response.writeContinue();
    request.on('data', (chunk: Buffer) => {
      if (this.isAbandoned) return;
      this.hold(chunk);
      if (this.heldBytes >= heldBytesMax) request.pause();
    });
    request.on('end', () => this.end());
    request.on('error', (cause) => this.gone(cause));
    request.on('close', () => this.gone());
    // The client may have disconnected already, and 'close' is not emitted again.
    if (request.destroyed && !request.readableEnded) this.gone();
  }

  abandon(): void {
    this.isAbandoned = true;
    this.drop();
    this.options.request.resume();
  }

  listen(onData: () => void, onEnd: () => void): void {
    const { request } = this.options;
    request.on('data', onData);
    for (const event of ['end', 'close', 'error']) request.once(event, onEnd);
  }

  /** The rest of a partly read body would block the next request. */
  override close(): void {
    super.close();
    if (this.started && !this.ended) this.abandon();
  }
}

/** `Content-Length`; undefined for a chunked body, and 0 for a request with neither. */
function lengthOf({ headers }: IncomingMessage): number | undefined {
  const declared = headers['content-length'];
  if (declared !== undefined) return lengthForm.test(declared) ? Number(declared) : 0;
  return headers['transfer-encoding'] === undefined ? 0 : undefined;
}
