/**
 * A connection's byte stream: plain during the handshake, then either TLS or plain with a reusable
 * receive buffer.
 *
 * Long payloads bypass that buffer. Node reads only their beginning, and `readv` reads the rest in
 * the same event loop iteration. Node's own reads cannot do this: they hold one target until bytes
 * arrive, whereas a segment buffer has gaps and can be revoked between iterations.
 */
import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { TLSSocket } from 'node:tls';
import { canReadNow, Failure, readInto, readNow } from '#common';
import { limitSilence } from '#common/system/socket-buffers';
import { detachSocket } from '#common/threads/socket-handover';
import type { NbdClient } from './exports.ts';
import { type NbdTls, pskHint } from './tls.ts';

const receiveBytes = 256 * 1024;
/** The size of Node's reads while long payloads are expected. */
const bulkReceiveBytes = 4096;
const payloadsAtOnceMax = 8;

export interface NbdStreamEvents {
  /** `bytes` are valid only during the call. False pauses the socket until `resume`. */
  readonly received: (bytes: Buffer) => boolean;
  /** Whether long payloads are expected. */
  readonly isBulk: () => boolean;
  /**
   * More input is likely. During the call, `read` fills the targets and returns the count. True if
   * that has completed a payload.
   */
  readonly readable: (read: (targets: readonly Buffer[]) => number) => boolean;
  readonly ended: () => void;
  readonly failed: (error: Error) => void;
}

/**
 * A failover waits until the dead host's connection has ended. Clients with a pre-shared key are
 * links and QEMU, which reconnect. Other clients keep TCP's long timeouts, since `nbd-client` does
 * not reconnect.
 */
const keyedSilenceSeconds = 30;

export class NbdStream {
  private readonly accepted: Duplex;
  private readonly events: NbdStreamEvents;
  private socket: Duplex;
  private over = false;

  constructor(accepted: Duplex, events: NbdStreamEvents) {
    this.accepted = accepted;
    this.events = events;
    this.socket = accepted;
    this.listen(accepted);
    accepted.on('data', this.receive);
    accepted.resume();
  }

  get stream(): Duplex {
    return this.socket;
  }

  get writable(): boolean {
    return this.socket.writable;
  }

  write(bytes: Buffer): void {
    this.socket.write(bytes);
  }

  pause(): void {
    this.socket.pause();
  }

  resume(): void {
    this.socket.resume();
  }

  end(): void {
    this.socket.end();
  }

  destroy(): void {
    this.socket.destroy();
    this.accepted.destroy();
  }

  /** Upgrades the stream to TLS, and returns the client's authenticated identity. */
  async secure(tls: NbdTls): Promise<Pick<NbdClient, 'tls' | 'identity' | 'subject'>> {
    const { accepted } = this;
    accepted.off('data', this.receive);
    let identity: string | undefined;
    const { pskOf } = tls;
    const psk =
      pskOf === undefined
        ? {}
        : {
            pskIdentityHint: pskHint,
            pskCallback: (_socket: unknown, claimed: string) => {
              identity = claimed;
              return pskOf(claimed) ?? null;
            },
          };
    const secured: TLSSocket = new TLSSocket(accepted, {
      isServer: true,
      secureContext: tls.context,
      requestCert: tls.certified,
      rejectUnauthorized: false,
      ...psk,
    });
    this.socket = secured;
    this.listen(secured);
    await new Promise<void>((resolve, reject) => {
      secured.once('secure', resolve);
      secured.once('error', reject);
      secured.once('close', () =>
        reject(new Failure('closed', 'nbd-gone', 'The NBD client disconnected')),
      );
    });
    secured.on('data', this.receive);
    if (identity !== undefined) limitSilence(secured, keyedSilenceSeconds);
    const subject = secured.authorized ? subjectOf(secured) : undefined;
    return {
      tls: true,
      ...(identity === undefined ? {} : { identity }),
      ...(subject === undefined ? {} : { subject }),
    };
  }

  /** Installs the receive buffer of a plain socket. Drain earlier input before any await. */
  transmit(): void {
    const accepted = this.plain;
    if (accepted === undefined) return;
    accepted.off('data', this.receive);
    accepted.setNoDelay(true);
    const buffer = Buffer.allocUnsafeSlow(receiveBytes);
    const short = buffer.subarray(0, bulkReceiveBytes);
    const read = (targets: readonly Buffer[]): number => readNow(accepted, targets);
    let target = buffer;
    readInto(accepted, {
      received: this.receive,
      target: () => {
        target = this.events.isBulk() ? short : buffer;
        return target;
      },
      filled: (count) => {
        let hasMore = this.receive(buffer.subarray(0, count)) && count === target.length;
        // Long writes that have already arrived share one flush and one write of replies.
        for (let left = payloadsAtOnceMax; hasMore && this.events.readable(read) && --left > 0;) {
          const next = read([short]);
          hasMore = next > 0 && this.receive(short.subarray(0, next)) && next === short.length;
        }
      },
    });
  }

  /**
   * Destroys a plain socket without an `ended` event, and returns another descriptor for it. Bytes
   * that it has buffered go to `received` first. Undefined if no descriptor is left.
   */
  detach(): number | undefined {
    const { plain } = this;
    if (plain === undefined) return undefined;
    while (plain.readableLength > 0) plain.read();
    const descriptor = detachSocket(plain);
    this.over = descriptor !== undefined;
    return descriptor;
  }

  get isPlain(): boolean {
    return this.plain !== undefined;
  }

  private get plain(): Socket | undefined {
    const { accepted } = this;
    if (this.socket !== accepted || this.over || accepted instanceof TLSSocket) return undefined;
    return accepted instanceof Socket && canReadNow(accepted) ? accepted : undefined;
  }

  private readonly receive = (bytes: Buffer): boolean => {
    const more = this.events.received(bytes);
    if (!more) this.socket.pause();
    return more;
  };

  private listen(socket: Duplex): void {
    socket.on('error', this.events.failed);
    socket.on('end', () => {
      if (socket === this.socket) socket.end();
    });
    socket.on('close', () => {
      if (socket !== this.socket || this.over) return;
      this.over = true;
      // Under TLS the listener still counts the underlying socket.
      this.accepted.destroy();
      this.events.ended();
    });
  }
}

function subjectOf(socket: TLSSocket): string | undefined {
  const { subject } = socket.getPeerCertificate();
  const name: unknown = subject?.CN;
  return typeof name === 'string' ? name : undefined;
}
