/**
 * Sends `100 Continue` while a rate limit holds up a request whose status is still open. Each such
 * response restarts the client's read timeout.
 */
import type { Exchange, ExchangeBody } from './exchange.ts';
import type { ResponseChannel } from './plain/plain-connection.ts';

/** Below the usual timeouts of 30 and 60 s, and above the start of responses with whitespace. */
const silentMsMax = 25_000;
/**
 * These clients give up after 60 s, and skip any number of interim responses. RFC 9110 §15.2 asks
 * that of every client, but undici, which is also Node's `fetch`, closes the connection at the
 * first interim response.
 */
const skippingAgents = /\b(botocore|aws-cli)\//i;

export class Silence {
  private readonly exchange: Pick<Exchange, 'headers'> & {
    readonly body: Pick<ExchangeBody, 'takenBytes'>;
  };
  private readonly channel: Pick<ResponseChannel, 'sendInterim'>;
  private takenBytes: number | undefined;
  private sinceMs: number | undefined;

  constructor(exchange: Silence['exchange'], channel: Silence['channel']) {
    this.exchange = exchange;
    this.channel = channel;
  }

  check(nowMs: number): void {
    const { body, headers } = this.exchange;
    if (!skippingAgents.test(String(headers['user-agent']))) return;
    // Some reverse proxies take an interim response for the final response.
    if (headers['x-forwarded-for'] !== undefined || headers.forwarded !== undefined) return;
    // A client that can send is not waiting.
    if (this.sinceMs === undefined || body.takenBytes !== this.takenBytes) this.sinceMs = nowMs;
    this.takenBytes = body.takenBytes;
    if (nowMs - this.sinceMs < silentMsMax) return;
    this.sinceMs = nowMs;
    this.channel.sendInterim();
  }
}
