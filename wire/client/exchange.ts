/**
 * One connection to a node: sends requests and matches their replies. When it ends, every request
 * in flight fails as `unreachable` connection-lost, with an unknown outcome.
 */
import { type Clock, Failure, isFailure, type LentBuffers, type Timer } from '#common';
import type { Decoder } from '../codec/decoder.ts';
import { writeDeviceScan } from '../codec/device-scan-messages.ts';
import type { Encoder } from '../codec/encoder.ts';
import { type Frame, frameKind, protocolVersion, readFrames, writeEmpty } from '../codec/frames.ts';
import { type Greeting, readFailed, readGreeting, writeHello } from '../codec/replies.ts';
import { Outbox } from '../outbox.ts';
import type { WireSettings } from '../settings.ts';
import type { NodeTransport } from '../transport.ts';

/** Handles one reply. Returns false if more parts follow. */
export type TakeReply = (kind: number, content: Decoder, memory: ReplyMemory) => boolean;

/** If `buffers` is set, the reply does not share its memory, which may therefore be lent. */
export interface ReplyMemory {
  readonly buffers: LentBuffers | undefined;
}

export interface SendMode {
  readonly alone: boolean;
  /** The request or its reply is large enough to delay what follows it. */
  readonly isBulk: boolean;
}

export const batched: SendMode = { alone: false, isBulk: false };

export interface ExchangeParts {
  readonly link: NodeTransport;
  readonly cluster: string;
  readonly client: string;
  readonly ringEpoch: number;
  readonly expectedDevices: readonly number[];
  readonly isOtherNode?: ((devices: readonly number[]) => boolean) | undefined;
  readonly clock: Clock;
  readonly settings: WireSettings;
  readonly onWelcome: (greeting: Greeting) => void;
  /** The node asks for a new connection, which another of its workers will serve. */
  readonly onRedial: () => void;
  readonly onMessage: () => void;
  readonly onLost: (failure: Failure) => void;
}

interface Pending {
  readonly take: TakeReply;
  readonly fail: (error: unknown) => void;
  readonly dueMs: number;
  readonly isBulk: boolean;
}

const shared: ReplyMemory = { buffers: undefined };
const sweepsPerTimeout = 16;
const fewInFlight = 2;
/** No ring has this device, so a node of any release replies without touching a disk. */
const probedDevice = 65_535;
/** A device rejects this request for its empty `newId`, and changes nothing. */
const releaseProbe = { what: 'feed', after: '', trim: '', newId: '', limit: 1 } as const;

const refused = 'A storage node refused the connection. See its log';
const notUnderstood =
  'A storage node could not decode a request. If its release is too old, upgrade with all machines stopped';

export class Exchange {
  messagesReceived = 0;
  /** Streamed blobs that are neither committed nor aborted. */
  openWriters = 0;
  private readonly parts: ExchangeParts;
  private readonly outbox: Outbox;
  // In send order. All have the same timeout, so the first is always the next to expire.
  private readonly pending = new Map<number, Pending>();
  private bulkCount = 0;
  private nextId = 1;
  private lost: Failure | undefined;
  private welcomed = false;
  private sweeper: Timer | undefined;
  private readonly handshake: Timer;
  private readonly lendable: ReplyMemory;

  constructor(parts: ExchangeParts) {
    const { link, clock, settings } = parts;
    this.parts = parts;
    this.lendable = { buffers: link.buffers };
    this.outbox = new Outbox({
      link,
      batchBytesMax: settings.batchBytesMax,
      busy: () => this.pending.size > fewInFlight,
      drained: () => undefined,
    });
    link.start({
      message: (message) => this.receive(message),
      ended: (why) => {
        const reason =
          why === undefined
            ? 'A storage node closed the connection. See its log'
            : 'The connection to a storage node was lost. Check the node and the network';
        this.lose(reason, why);
      },
    });
    this.handshake = clock.after(settings.handshakeMs, () =>
      this.lose('The handshake with a storage node timed out'),
    );
    this.announce(parts.ringEpoch);
    for (const device of parts.expectedDevices) this.checkRelease(device);
  }

  get usable(): boolean {
    return this.lost === undefined;
  }

  get isEstablished(): boolean {
    return this.welcomed && this.usable;
  }

  get isInUse(): boolean {
    return this.usable && this.pending.size + this.openWriters > 0;
  }

  get carriesBulk(): boolean {
    return this.bulkCount > 0;
  }

  get unsentBytes(): number {
    return this.outbox.pendingBytes;
  }

  /** Whether the node replied, and so has read all earlier requests. Exempt from limits. */
  probe(): Promise<boolean> {
    if (!this.usable) return Promise.resolve(false);
    return new Promise((resolve) => {
      const id = this.takeId();
      this.outbox.send(id, probedDevice, (to) => writeEmpty(to, frameKind.statusRequest));
      const take = () => {
        resolve(true);
        return true;
      };
      this.expect(id, take, (error) =>
        resolve(isFailure(error) && error.code === 'device-unknown'),
      );
    });
  }

  /** Sends a request and returns its ID. If this throws, nothing was sent. */
  request(
    device: number,
    write: (to: Encoder) => void,
    take: TakeReply,
    fail: (error: unknown) => void,
    { alone, isBulk } = batched,
  ): number {
    this.checkCapacity();
    const id = this.takeId();
    if (alone) this.outbox.sendAlone(id, device, write);
    else this.outbox.send(id, device, write);
    this.expect(id, take, fail, isBulk);
    return id;
  }

  private expect(id: number, take: TakeReply, fail: Pending['fail'], isBulk = false): void {
    const dueMs = this.parts.clock.monotonicMs() + this.parts.settings.callTimeoutMs;
    this.pending.set(id, { take, fail, dueMs, isBulk });
    if (isBulk) this.bulkCount += 1;
    this.sweeper ??= this.sweepLater();
  }

  private remove(id: number, { isBulk }: Pending): void {
    if (this.pending.delete(id) && isBulk) this.bulkCount -= 1;
  }

  close(): void {
    this.lose('The connection was closed');
  }

  /**
   * Nodes before release 0.3 would ignore fences and drop row epochs, and their welcome is like any
   * other. Such nodes cannot decode the probe, so they end the stream before they read a real
   * request.
   */
  private checkRelease(device: number): void {
    const id = this.takeId();
    this.outbox.send(id, device, (to) => writeDeviceScan(to, frameKind.survey, releaseProbe));
  }

  announce(ringEpoch: number): void {
    if (this.lost !== undefined) return;
    const { cluster, client } = this.parts;
    const greeting = { protocol: protocolVersion, cluster, client, devices: [], ringEpoch };
    this.outbox.send(0, 0, (to) => writeHello(to, greeting));
  }

  private checkCapacity(): void {
    if (this.lost !== undefined) throw this.lost;
    const { inFlightMax, pendingBytesMax } = this.parts.settings;
    if (this.pending.size < inFlightMax && this.outbox.pendingBytes < pendingBytesMax) return;
    const message = "The storage node's request queue is full. Retry later";
    throw new Failure('busy', 'too-many-waiting', message, {
      facts: { inFlight: this.pending.size, bytes: this.outbox.pendingBytes },
    });
  }

  private takeId(): number {
    do {
      this.nextId = this.nextId >= 2 ** 32 - 1 ? 1 : this.nextId + 1;
    } while (this.pending.has(this.nextId));
    return this.nextId;
  }

  private receive(message: Buffer): void {
    this.messagesReceived += 1;
    try {
      readFrames(message, (frame) => this.takeFrame(frame));
    } catch (error) {
      this.lose('A storage node sent a malformed message', error);
    }
    if (this.isEstablished) this.parts.onMessage();
  }

  private takeFrame({ id, kind, content, alone }: Frame): void {
    if (id === 0 && kind === frameKind.failed) {
      const cause = readFailed(content);
      this.lose(cause.code === 'bad-message' ? notUnderstood : refused, cause);
      return;
    }
    if (!this.welcomed) {
      this.takeWelcome(kind, content);
      return;
    }
    if (id === 0 && kind === frameKind.welcome) this.parts.onRedial();
    const pending = this.pending.get(id);
    // A late reply, whose request has already timed out.
    if (pending === undefined) return;
    if (kind === frameKind.failed) {
      this.remove(id, pending);
      pending.fail(readFailed(content));
    } else if (pending.take(kind, content, alone ? this.lendable : shared))
      this.remove(id, pending);
  }

  private takeWelcome(kind: number, content: Decoder): void {
    if (kind !== frameKind.welcome) {
      const message =
        'A storage node skipped the handshake. Check that all nodes run compatible releases';
      throw new Failure('invalid', 'bad-message', message);
    }
    const greeting = readGreeting(kind, content);
    if (greeting.protocol !== protocolVersion || greeting.cluster !== this.parts.cluster) {
      const message =
        'The node belongs to another cluster or protocol version. Check its address and release';
      throw new Failure('denied', 'wrong-cluster', message, {
        facts: { protocol: greeting.protocol, cluster: greeting.cluster },
      });
    }
    if (this.parts.isOtherNode?.(greeting.devices) === true) {
      this.lose('Another node of the cluster has this address. Check the DNS record');
      return;
    }
    this.welcomed = true;
    this.handshake.cancel();
    this.parts.onWelcome(greeting);
  }

  private sweepLater(): Timer {
    const restMs = this.parts.settings.callTimeoutMs / sweepsPerTimeout;
    return this.parts.clock.after(restMs, () => {
      this.sweep();
      this.sweeper = this.pending.size > 0 ? this.sweepLater() : undefined;
    });
  }

  private sweep(): void {
    const nowMs = this.parts.clock.monotonicMs();
    for (const [id, pending] of this.pending) {
      if (pending.dueMs > nowMs) return;
      this.remove(id, pending);
      this.outbox.send(id, 0, (to) => writeEmpty(to, frameKind.cancel));
      pending.fail(
        new Failure(
          'unreachable',
          'deadline-passed',
          'A request to a storage node timed out. Check the node and the network',
          {
            facts: { timeoutMs: this.parts.settings.callTimeoutMs },
          },
        ),
      );
    }
  }

  private lose(why: string, cause?: unknown): void {
    if (this.lost !== undefined) return;
    this.lost = new Failure('unreachable', 'connection-lost', why, { cause });
    this.handshake.cancel();
    this.sweeper?.cancel();
    this.outbox.close();
    this.parts.link.destroy();
    for (const { fail } of this.pending.values()) fail(this.lost);
    this.pending.clear();
    this.parts.onLost(this.lost);
  }
}
