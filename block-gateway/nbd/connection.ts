/** One NBD connection: the handshake, then transmission or a relay. */
import type { Duplex } from 'node:stream';
import { assert, type Clock, Failure, isFailure, type Logger, messageOf } from '#common';
import { socketOn, socketPair } from '#common/threads/socket-handover';
import type { BlockGatewaySettings } from '../settings.ts';
import type {
  DetachedSocket,
  MovableConnection,
  NbdExports,
  NbdOrigin,
  TransmissionTerms,
} from './exports.ts';
import { type Handshake, handshakeBytesMax, type Negotiated } from './handshake.ts';
import { HandshakeInput } from './input.ts';
import { addMetered, type IoCounts } from './io-counts.ts';
import { NbdStream } from './nbd-stream.ts';
import { type IoBuffers, ReplyWriter } from './reply-writer.ts';
import type { NbdTls } from './tls.ts';
import { Transmission } from './transmission.ts';

export interface ConnectionOptions {
  readonly settings: BlockGatewaySettings;
  readonly log: Logger;
  readonly buffers: IoBuffers;
  readonly counts: IoCounts;
  /** Called when the socket has closed. */
  readonly ended: () => void;
}

export interface StartOptions {
  readonly client: NbdOrigin;
  readonly handshake: Handshake;
  readonly exports: NbdExports;
  readonly clock: Clock;
  readonly tls?: NbdTls;
}

export class Connection implements MovableConnection {
  private readonly options: ConnectionOptions;
  private readonly input = new HandshakeInput(handshakeBytesMax);
  private readonly link: NbdStream;
  private terms: TransmissionTerms | undefined;
  private transmission: Transmission | undefined;
  private attachment: Negotiated['attachment'] | undefined;
  private relay: Duplex | undefined;
  /** Bytes that arrived while no request could start. */
  private carried: Buffer = Buffer.alloc(0);
  private closed = false;

  /** Continues a connection of another thread. It does not release the attachment. */
  static on(socket: DetachedSocket, terms: TransmissionTerms, options: ConnectionOptions) {
    const connection = new Connection(socketOn(socket.descriptor), options);
    connection.terms = terms;
    connection.carried = socket.unread;
    return connection;
  }

  constructor(socket: Duplex, options: ConnectionOptions) {
    this.options = options;
    this.link = new NbdStream(socket, {
      received: (bytes) => this.receive(bytes),
      isBulk: () => this.transmission?.isBulk === true,
      readable: (read) => this.pull(read),
      ended: () => this.end(),
      failed: (error) => options.log.debug({ err: error }, 'an NBD socket failed'),
    });
  }

  /** Runs the handshake. Socket events drive the transmission phase. */
  async start({ client, handshake, exports, clock, tls }: StartOptions): Promise<void> {
    const { settings } = this.options;
    // Local clients and compute hosts are authenticated already.
    const known = client.local || client.host !== undefined;
    const hurry = () =>
      clock.after(settings.handshakeTimeoutMs, () =>
        this.fail(
          new Failure(
            'invalid',
            'nbd-handshake-slow',
            'The NBD handshake timed out. Check the network, and reconnect',
          ),
        ),
      );
    let timer = hurry();
    try {
      const done = await handshake({
        input: this.input,
        exports,
        client: { ...client, tls: false },
        tlsNeeded: settings.nbdTls !== 'offered' && !known,
        proofNeeded: settings.nbdTls === 'mutual' && !known,
        multiConnWrites: settings.nbdMultiConn,
        send: (bytes) => {
          if (!this.closed) this.link.write(bytes);
        },
        cut: () => this.destroy(),
        // Opening the volume may need a recovery, which must not count against the client.
        withoutTimeout: async (work) => {
          timer.cancel();
          try {
            return await work();
          } finally {
            timer = hurry();
          }
        },
        ...(tls === undefined ? {} : { secure: () => this.link.secure(tls) }),
      });
      if (done === undefined) this.link.end();
      else this.begin(done);
    } catch (error) {
      this.fail(isFailure(error) ? error : brokenTls(error));
    } finally {
      timer.cancel();
    }
  }

  /** Completes the requests in flight, starts no new requests, and disconnects. */
  leave(): void {
    this.terms?.attachment.noteEnd?.('interrupted');
    if (this.transmission === undefined) this.destroy();
    else this.transmission.leave();
  }

  /** Disconnects, and cancels the requests without waiting for the socket's close event. */
  destroy(): void {
    this.link.destroy();
    this.end();
  }

  transmit(): void {
    const { link, terms } = this;
    if (this.closed || terms === undefined) return;
    if (this.transmission !== undefined) {
      this.transmission.unpark();
      return;
    }
    const { settings, buffers, counts, log } = this.options;
    link.transmit();
    this.transmission = new Transmission({
      ...terms,
      replies: new ReplyWriter(link.stream, buffers, () => this.transmission?.noteSent()),
      buffers,
      counts,
      requestsMax: settings.requestsInFlightMax,
      bytesMax: settings.requestBytesInFlightMax,
      log,
      ended: () => link.end(),
      resume: () => this.resume(),
    });
    this.resume();
  }

  async park(): Promise<void> {
    if (!this.closed) await this.transmission?.park();
  }

  get isStalled(): boolean {
    return this.transmission?.isStalled === true;
  }

  detach(): DetachedSocket | undefined {
    const { link } = this;
    // After DISC or the client's end of stream, only the last replies remain to be sent.
    if (this.closed || !link.writable) return undefined;
    this.transmission?.end();
    this.transmission = undefined;
    try {
      const descriptor = link.isPlain ? link.detach() : this.relayToPair();
      const unread = this.carried;
      this.carried = Buffer.alloc(0);
      return descriptor === undefined ? undefined : { descriptor, unread };
    } catch (error) {
      this.fail(error);
      return undefined;
    }
  }

  continueOn(socket: DetachedSocket): MovableConnection {
    const { terms } = this;
    assert(terms !== undefined, 'only a connection in its transmission phase is detached');
    return Connection.on(socket, terms, { ...this.options, ended: () => this.destroy() });
  }

  count(counts: readonly number[]): void {
    addMetered(this.options.counts, counts);
  }

  /** TLS cannot change threads, so this thread copies between the stream and a socket that can. */
  private relayToPair(): number {
    const [near, far] = socketPair();
    const relay = socketOn(near);
    this.relayTo(relay.on('error', () => relay.destroy()));
    this.link.resume();
    return far;
  }

  /** `bytes` are valid only during the call. False pauses the socket. */
  private receive(bytes: Buffer): boolean {
    if (this.closed) return false;
    // Without `NbdStream.transmit` no receive buffer is reused, so these bytes stay valid.
    if (this.relay !== undefined) return !this.relay.writable || this.relay.write(bytes);
    try {
      if (this.terms === undefined) {
        if (this.input.push(bytes)) return true;
        const message = 'The NBD handshake exceeds the size limit. Send fewer or shorter options';
        throw new Failure('invalid', 'nbd-handshake', message);
      }
      return this.feed(bytes);
    } catch (error) {
      this.fail(error);
      return false;
    }
  }

  private pull(read: (targets: readonly Buffer[]) => number): boolean {
    try {
      return !this.closed && this.transmission?.pull(read) === true;
    } catch (error) {
      this.fail(error);
      return false;
    }
  }

  private end(): void {
    this.options.ended();
    if (this.closed) return;
    this.closed = true;
    this.input.end(new Failure('closed', 'nbd-gone', 'The NBD client disconnected'));
    this.transmission?.end();
    this.relay?.destroy();
    this.attachment?.release();
    this.attachment = undefined;
  }

  private begin(done: Negotiated): void {
    const { attachment } = done;
    if (this.closed) {
      attachment.release();
      return;
    }
    this.attachment = attachment;
    if ('stream' in attachment) {
      this.relayTo(attachment.stream);
      return;
    }
    this.terms = { ...done, attachment };
    this.carried = this.input.rest();
    if (attachment.place === undefined) this.transmit();
    else attachment.place(this, this.terms);
  }

  private relayTo(relay: Duplex): void {
    const { link } = this;
    this.relay = relay;
    relay.on('drain', () => link.resume());
    // After an orderly end, the last replies must still reach the client.
    relay.once('close', () => (relay.readableEnded ? link.resume() : this.destroy()));
    relay.pipe(link.stream);
    if (relay.destroyed) this.destroy();
    else relay.write(this.input.rest());
  }

  private feed(bytes: Buffer): boolean {
    // A read that was in progress at the pause must not overtake the carried bytes.
    const taken = this.carried.length > 0 ? 0 : (this.transmission?.receive(bytes) ?? 0);
    if (taken === bytes.length) return true;
    this.carried = Buffer.concat([this.carried, bytes.subarray(taken)]);
    return false;
  }

  private resume(): void {
    // A destroyed socket calls back for its unsent writes. Do not start more requests then.
    if (this.closed || !this.link.writable) return;
    const { carried } = this;
    this.carried = Buffer.alloc(0);
    if (carried.length === 0 || this.receive(carried)) this.link.resume();
  }

  private fail(error: unknown): void {
    const { log } = this.options;
    if (!this.closed) log.info({ reason: messageOf(error) }, 'closed an NBD connection');
    this.link.destroy();
    this.end();
    if (!(error instanceof Failure) || error.kind === 'bug') throw error;
  }
}

/** Any OpenSSL error counts as the client's fault. */
function brokenTls(error: unknown): unknown {
  if (!(error instanceof Error) || !('code' in error)) return error;
  const message = "The NBD TLS handshake failed. Check the client's certificate or pre-shared key";
  return new Failure('invalid', 'nbd-tls', message, { cause: error });
}
