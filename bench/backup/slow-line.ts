/** A TCP relay on loopback that behaves like a distant line, and counts the HTTP requests on it. */
import { once } from 'node:events';
import * as net from 'node:net';
import { type Clock, RateLimiter } from '#common';

export interface LineOptions {
  readonly clock: Clock;
  readonly roundTripMs: number;
  /** In each direction, for all connections together. */
  readonly bytesPerSecond: number;
  readonly port: number;
  readonly farPort: number;
}

export interface LineCounts {
  readonly requests: number;
  readonly bytes: number;
}

const host = '127.0.0.1';
/** A client sends a request only after the last response, so each begins a chunk. */
const requestLine = /^(GET|HEAD|PUT|POST|DELETE) \//;

export class SlowLine implements AsyncDisposable {
  private readonly options: LineOptions;
  private bytes = 0;
  private readonly up: RateLimiter;
  private readonly down: RateLimiter;
  private readonly closing = new AbortController();
  private readonly sockets = new Set<net.Socket>();
  private readonly server = net.createServer({ allowHalfOpen: true, noDelay: true }, (near) =>
    this.relay(near),
  );
  private requests = 0;

  constructor(options: LineOptions) {
    this.options = options;
    this.up = new RateLimiter(options.clock, options.bytesPerSecond);
    this.down = new RateLimiter(options.clock, options.bytesPerSecond);
  }

  get counts(): LineCounts {
    return { requests: this.requests, bytes: this.bytes };
  }

  async listen(): Promise<void> {
    await once(this.server.listen(this.options.port, host), 'listening');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.closing.abort();
    for (const socket of this.sockets) socket.destroy();
    if (this.server.listening) await this.server[Symbol.asyncDispose]();
  }

  private relay(near: net.Socket): void {
    const { clock, roundTripMs, farPort: port } = this.options;
    const far = net.connect({ host, port, allowHalfOpen: true, noDelay: true });
    // The client or the store reports why its connection has ended.
    const drop = () => void [near.destroy(), far.destroy()];
    for (const socket of [near, far]) {
      this.sockets.add(socket);
      socket.on('error', drop).on('close', () => this.sockets.delete(socket));
    }
    // The handshake takes a round trip.
    clock.after(roundTripMs, () => {
      Promise.all([this.carry(near, far, this.up), this.carry(far, near, this.down)]).catch(drop);
    });
  }

  /** Connections take turns by chunks, as fair senders would. */
  private async carry(from: net.Socket, to: net.Socket, line: RateLimiter): Promise<void> {
    const { clock, roundTripMs } = this.options;
    for await (const chunk of from.iterator({ destroyOnReturn: false })) {
      if (line === this.up && requestLine.test(chunk.toString('latin1', 0, 8))) this.requests += 1;
      this.bytes += chunk.length;
      await line.take(chunk.length, this.closing.signal);
      clock.after(roundTripMs / 2, () => to.write(chunk));
    }
    clock.after(roundTripMs / 2, () => to.end());
  }
}
