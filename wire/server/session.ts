/**
 * The server side of one connection. Requests start in order, and replies are batched as they
 * become ready. Reading pauses while too much is in flight, or the client does not read its
 * replies. A malformed message ends only this connection, with a reason.
 */
import {
  assert,
  type Clock,
  Failure,
  giveBack,
  isFailure,
  type Logger,
  messageOf,
  shareLoan,
  type Timer,
} from '#common';
import type { ConnectionBalance } from '#common/threads/connection-balance';
import { badMessage } from '../codec/decoder.ts';
import type { Encoder } from '../codec/encoder.ts';
import { type Frame, frameKind, protocolVersion, readFrames } from '../codec/frames.ts';
import { payloadBytesMin } from '../codec/payload.ts';
import { type Greeting, readGreeting, writeFailed, writeWelcome } from '../codec/replies.ts';
import type { DeviceService } from '../device-service.ts';
import { Outbox } from '../outbox.ts';
import type { RowOwnerService } from '../row-owner.ts';
import type { WireSettings } from '../settings.ts';
import type { NodeTransport } from '../transport.ts';
import { OpenWriters } from './open-writers.ts';
import { answer, type Reply } from './requests.ts';

/** This node's ring epoch, and the oldest that clients may use. Zero if unknown. */
export interface RingEpochs {
  readonly current: number;
  readonly least: number;
}

export interface SessionParts {
  readonly link: NodeTransport;
  readonly offersGrpc: boolean;
  readonly cluster: string;
  readonly ringEpochs: RingEpochs;
  readonly devices: ReadonlyMap<number, DeviceService>;
  readonly rowOwner?: RowOwnerService | undefined;
  readonly settings: WireSettings;
  readonly clock: Clock;
  readonly log: Logger;
  readonly onEnd: (session: Session) => void;
  /** Set if the node has several workers. */
  readonly balance?: ConnectionBalance | undefined;
}

const fewInFlight = 2;
/** A client may ignore the request to reconnect. */
const redialPauseMs = 10_000;

export class Session {
  private readonly parts: SessionParts;
  private readonly outbox: Outbox;
  private readonly writers: OpenWriters;
  private readonly cancelled = new Set<number>();
  /** The requests in progress, with their sizes. */
  private readonly ids = new Map<number, number>();
  private heldBytes = 0;
  private readonly handshake: Timer;
  private greeted = false;
  private ringEpoch = 0;
  private ended = false;
  private paused = false;
  private nextRedialMs = 0;

  constructor(parts: SessionParts) {
    const { link, settings, clock } = parts;
    this.parts = parts;
    this.writers = new OpenWriters(settings.blobWritersMax);
    this.outbox = new Outbox({
      link,
      batchBytesMax: settings.batchBytesMax,
      busy: () => this.ids.size > fewInFlight,
      drained: () => this.pace(),
    });
    this.handshake = clock.after(settings.handshakeMs, () =>
      this.refuse(
        new Failure(
          'unreachable',
          'deadline-passed',
          "The peer's handshake timed out. Check the network",
        ),
      ),
    );
    link.start({
      message: (message, payload) => this.receive(message, payload),
      ended: (why) => {
        if (!this.greeted)
          parts.log.warn({ err: why, peer: link.peer }, 'a connection closed before its handshake');
        this.finish();
      },
    });
  }

  get inFlight(): number {
    return this.ids.size;
  }

  get destroyed(): boolean {
    return this.ended;
  }

  get writing(): number {
    return this.writers.size;
  }

  leave(): void {
    this.writers.leave();
  }

  endStale(): void {
    if (this.greeted && this.isStale) this.refuse(this.staleness());
  }

  private get isStale(): boolean {
    return this.ringEpoch < this.parts.ringEpochs.least;
  }

  private staleness(): Failure {
    const facts = { epoch: this.ringEpoch, least: this.parts.ringEpochs.least };
    const message = "The client's ring is out of date. Check its connection to the controller";
    return new Failure('denied', 'stale-ring', message, { facts });
  }

  end(): void {
    if (this.ended) return;
    this.finish();
    this.parts.link.end();
  }

  private receive(message: Buffer, payload: Buffer | undefined): void {
    if (this.ended) return;
    try {
      readFrames(message, (frame) => this.takeFrame(frame), payload);
    } catch (error) {
      this.refuse(isFailure(error) ? error : badMessage(messageOf(error)));
    }
    this.pace();
  }

  private takeFrame(frame: Frame): void {
    if (this.ended) return;
    if (!this.greeted) {
      this.takeHello(frame);
      return;
    }
    if (frame.id === 0 && frame.kind === frameKind.hello) {
      // A repeated handshake reports a new ring epoch.
      this.ringEpoch = readGreeting(frame.kind, frame.content).ringEpoch;
      return;
    }
    if (frame.kind === frameKind.cancel) {
      if (this.ids.has(frame.id)) this.cancelled.add(frame.id);
      return;
    }
    if (frame.id === 0 || this.ids.has(frame.id)) {
      const message = 'The peer reused a request ID. Report this as a bug';
      throw new Failure('invalid', 'bad-message', message);
    }
    const { length } = frame.content;
    this.ids.set(frame.id, length);
    this.heldBytes += length;
    if (this.parts.balance !== undefined) this.rebalance(this.parts.balance, frame);
    this.start(frame, this.answer(frame));
  }

  /** A second welcome asks the client to move to a new connection, and so to another worker. */
  private rebalance(balance: ConnectionBalance, { kind }: Frame): void {
    // Heartbeats are no load.
    if (kind === frameKind.statusRequest && !balance.isDraining) return;
    balance.begin(this);
    balance.end(this);
    const nowMs = this.parts.clock.monotonicMs();
    if (nowMs < this.nextRedialMs || !balance.sheds(this)) return;
    this.nextRedialMs = nowMs + redialPauseMs;
    this.sendWelcome();
  }

  private takeHello({ kind, content }: Frame): void {
    if (kind !== frameKind.hello)
      throw new Failure('invalid', 'bad-message', 'The connection must begin with a handshake');
    const { cluster } = this.parts;
    const hello = readGreeting(kind, content);
    const mismatch = mismatchOf(hello, cluster);
    if (mismatch !== undefined) {
      this.refuse(new Failure('denied', 'wrong-cluster', mismatch));
      return;
    }
    this.ringEpoch = hello.ringEpoch;
    if (this.isStale) {
      this.refuse(this.staleness());
      return;
    }
    this.greeted = true;
    this.handshake.cancel();
    this.sendWelcome();
  }

  private sendWelcome(): void {
    const { cluster } = this.parts;
    const devices = [...this.parts.devices.keys()];
    const welcome = {
      protocol: protocolVersion,
      cluster,
      client: '',
      devices,
      ringEpoch: this.parts.ringEpochs.current,
      offersGrpc: this.parts.offersGrpc,
      ownsRows: this.parts.rowOwner !== undefined,
    };
    this.outbox.send(0, 0, (to) => writeWelcome(to, welcome));
  }

  private answer(frame: Frame): Promise<Reply> {
    const { devices, rowOwner } = this.parts;
    return answer({ frame, device: devices.get(frame.device), rowOwner, writers: this.writers });
  }

  private start(frame: Frame, work: Promise<Reply>): void {
    work.then(
      (reply) => this.reply(frame.id, reply),
      (error: unknown) => {
        if (!(error instanceof Failure))
          this.parts.log.error({ err: error, kind: frame.kind }, 'a device request failed');
        this.reply(frame.id, (to) => writeFailed(to, error));
      },
    );
  }

  private reply(id: number, reply: Reply): void {
    // Invariant: each request is answered exactly once.
    assert(this.ids.has(id), 'a reply belongs to a request in progress');
    this.heldBytes -= this.ids.get(id) ?? 0;
    this.ids.delete(id);
    const unwanted = this.cancelled.delete(id);
    if (!this.ended && !unwanted) this.sendReply(id, reply);
    if (typeof reply !== 'function') giveBack('data' in reply ? reply.data : reply.body);
    this.pace();
  }

  private sendReply(id: number, reply: Reply): void {
    try {
      if (typeof reply === 'function') this.outbox.send(id, 0, reply);
      else if ('data' in reply) this.sendParts(id, reply.data);
      else this.sendWith(id, reply.write, shareLoan(reply.body));
    } catch (error) {
      this.parts.log.error({ err: error }, 'a reply could not be written');
      this.outbox.send(id, 0, (to) => writeFailed(to, error));
    }
  }

  private sendParts(id: number, data: Buffer): void {
    const partBytes = this.parts.link.partBytesMax;
    let at = 0;
    do {
      const part = shareLoan(data, at, at + partBytes);
      at += part.length;
      const more = at < data.length;
      const write = (to: Encoder) => {
        const start = to.begin(frameKind.blobPart);
        to.bytes(1, part);
        to.bool(2, more);
        to.end(start);
      };
      this.sendWith(id, write, part);
    } while (at < data.length);
  }

  /**
   * Returns `payload` to its pool once it is copied or sent. A large payload gets its own message,
   * whose memory the receiver can reuse.
   */
  private sendWith(id: number, write: (to: Encoder) => void, payload: Buffer): void {
    if (payload.length >= payloadBytesMin) {
      this.outbox.sendAlone(id, 0, write, () => giveBack(payload));
      return;
    }
    this.outbox.send(id, 0, write);
    giveBack(payload);
  }

  private pace(): void {
    if (this.ended) return;
    const { inFlightMax, pendingBytesMax } = this.parts.settings;
    const heldBytes = Math.max(this.heldBytes, this.outbox.pendingBytes);
    const full = this.ids.size >= inFlightMax || heldBytes >= pendingBytesMax;
    if (full === this.paused) return;
    this.paused = full;
    if (full) this.parts.link.pause();
    else this.parts.link.resume();
  }

  private refuse(why: Failure): void {
    if (this.ended) return;
    const { link, log } = this.parts;
    log.warn({ peer: link.peer, err: why }, 'refused a connection');
    this.finish();
    link.refuse(why);
  }

  private finish(): void {
    if (this.ended) return;
    this.ended = true;
    this.handshake.cancel();
    this.outbox.close();
    this.writers.abortAll().catch((error: unknown) => {
      this.parts.log.error({ err: error }, 'could not abort a blob write');
    });
    this.parts.onEnd(this);
  }
}

function mismatchOf(hello: Greeting, cluster: string): string | undefined {
  if (hello.protocol !== protocolVersion)
    return `This node speaks protocol ${protocolVersion}, not ${hello.protocol}`;
  return hello.cluster === cluster ? undefined : 'This node belongs to another cluster';
}
