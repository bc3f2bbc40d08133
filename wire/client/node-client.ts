/**
 * The client of one node, which reconnects with exponential backoff. With `wire.transport: auto`:
 *
 * 1. The main connection is framed, on the node's unix socket or else over TLS. It is gRPC if the
 *    node refuses that protocol.
 * 2. If the node's welcome offers gRPC, a gRPC stream is opened to the same port. While it is up,
 *    it carries listings and control calls.
 * 3. Rows take the main connection, which costs less, unless they could queue behind blobs there:
 *    while a blob is in transit, and always to a distant node.
 * 4. After a long silence a spare connection is dialed, and replaces the connections that are still
 *    silent when the spare is welcomed. TCP's retransmission backoff would keep them silent for up
 *    to 6 s after the network is back. A node that was only stalled answers on the old connections
 *    first, and keeps them.
 * 5. When the node asks for it, new connections take the new requests, and the old connections are
 *    closed once they are unused.
 */

import {
  backoffMs,
  Failure,
  Gate,
  type Logger,
  messageOf,
  unlessLate,
  type WorkObservers,
} from '#common';
import type { Greeting } from '../codec/replies.ts';
import type { DeviceService } from '../device-service.ts';
import { dialGrpc } from '../grpc/grpc-transport.ts';
import { dialSocket, type SocketTarget } from '../socket/dial.ts';
import { isProtocolRefused, type SharedSecret } from '../tls.ts';
import type { NodeTransport } from '../transport.ts';
import { Exchange, type ExchangeParts } from './exchange.ts';
import { Heartbeat } from './heartbeat.ts';
import { type Channel, RemoteDevice } from './remote-device.ts';
import { UploadWindow } from './upload-window.ts';

export interface NodeClientParts extends SocketTarget {
  /** The node's Unix socket, if it may be on this machine. Every attempt tries it first. */
  readonly nearby?: LocalNodeSocket;
  /** Both ends must name the same cluster. */
  readonly cluster: string;
  readonly client: string;
  /** The initial ring epoch. Zero by default. */
  readonly ringEpoch?: number;
  /** The node's devices in the cluster map. If given, a node of too old a release is refused. */
  readonly expectedDevices?: readonly number[];
  /**
   * Whether a node that reports these devices is a different node, which a stale DNS record names.
   */
  readonly isOtherNode?: ExchangeParts['isOtherNode'];
  readonly log: Logger;
  readonly observers: WorkObservers;
}

export interface LocalNodeSocket {
  readonly address: { readonly path: string };
  readonly tls: SharedSecret;
}

export interface NodeClient {
  device(device: number): DeviceService;
  /** The devices that the node reported. Empty until the first handshake. */
  readonly devices: readonly number[];
  readonly connected: boolean;
  readonly controlTransport: 'framed' | 'grpc';
  /** Reports that no request of an older ring is in flight. Waits unless the node is silent. */
  announce(ringEpoch: number): Promise<void>;
  close(): Promise<void>;
}

/** Connects immediately. Earlier calls wait for the connection, within their deadlines. */
export function connectNode(parts: NodeClientParts): NodeClient {
  return new Connection(parts);
}

type Route = 'nearby' | 'framed' | 'grpc';

/** From this round trip on, blobs on the same connection could delay a row's reply for long. */
const distantMsMin = 10;
const retireCheckMs = 500;
/** Volumes and background work move blobs in a process that counts as idle. */
const bulkRememberedMs = 60_000;

class Connection implements NodeClient {
  devices: readonly number[] = [];
  connected = false;
  private readonly parts: NodeClientParts;
  private readonly wholeBlobs: Gate;
  private readonly uploads: UploadWindow;
  private readonly heartbeat: Heartbeat;
  private main: Exchange | undefined;
  private route: Route = 'framed';
  private control: Exchange | undefined;
  private spare: Exchange | undefined;
  private readonly retiring = new Set<Exchange>();
  private lastFailure: Failure | undefined;
  private wantsControl = false;
  private ownsRows = false;
  private bulkSeenMs = Number.NEGATIVE_INFINITY;
  private attempts = 0;
  private closed = false;
  private ringEpoch: number;

  constructor(parts: NodeClientParts) {
    this.parts = parts;
    this.ringEpoch = parts.ringEpoch ?? 0;
    const { pendingBytesMax, inFlightMax: waitingMax, heartbeatMs } = parts.settings;
    this.wholeBlobs = new Gate({ name: 'blobs', inFlightMax: pendingBytesMax / 4, waitingMax });
    this.uploads = new UploadWindow(parts.clock, parts.settings);
    this.connect();
    const probe = async () => this.connected && (await this.current('control').probe());
    const onLongSilence = () => this.dialSpare();
    const isIdle = () => parts.observers.idleness?.isIdle === true;
    const onTick = () => this.followIdleness(isIdle());
    const { clock } = parts;
    this.heartbeat = new Heartbeat({ clock, heartbeatMs, probe, onLongSilence, isIdle, onTick });
  }

  get controlTransport(): NodeClient['controlTransport'] {
    return this.route === 'grpc' || this.control?.isEstablished === true ? 'grpc' : 'framed';
  }

  device(device: number): DeviceService {
    const connection = {
      exchange: (channel: Channel) => this.current(channel),
      connections: () => this.heartbeat.returns,
      ownsRows: () => this.connected && this.ownsRows,
      contact: this.heartbeat,
      wholeBlobs: this.wholeBlobs,
      uploads: this.uploads,
    };
    return new RemoteDevice(device, connection, this.parts.settings);
  }

  async announce(ringEpoch: number): Promise<void> {
    this.ringEpoch = ringEpoch;
    if (!this.connected) return;
    const exchanges = [this.main, this.control, ...this.retiring].filter(
      (one) => one !== undefined,
    );
    for (const exchange of exchanges) exchange.announce(ringEpoch);
    const read = Promise.all(exchanges.map((exchange) => exchange.probe()));
    const { clock, settings } = this.parts;
    while (this.heartbeat.isResponsive)
      if ((await unlessLate(clock, settings.heartbeatMs, read)) !== undefined) return;
  }

  async close(): Promise<void> {
    this.closed = true;
    this.heartbeat.close();
    for (const exchange of this.retiring) exchange.close();
    this.main?.close();
  }

  private current(channel: Channel): Exchange {
    if (this.control?.isEstablished === true && this.avoidsMain(channel)) return this.control;
    // Each attempt to reach a silent node would hold requests until its handshake times out.
    const isUnreachable =
      !this.connected && this.lastFailure !== undefined && this.heartbeat.isSilent;
    if (this.main?.usable === true && !isUnreachable) return this.main;
    if (this.closed)
      throw new Failure(
        'closed',
        'connection-closed',
        'The connection was closed. Retry after this node has restarted',
      );
    const message = 'The storage node is unreachable. Check that it is running';
    throw new Failure('unreachable', 'node-unreachable', message, {
      facts: { said: messageOf(this.lastFailure) },
      cause: this.lastFailure,
    });
  }

  private avoidsMain(channel: Channel): boolean {
    if (channel !== 'rows') return channel === 'control';
    return this.main?.carriesBulk === true || (this.heartbeat.roundTripMs ?? 0) >= distantMsMin;
  }

  private firstRoute(): Route {
    if (this.parts.settings.transport === 'grpc') return 'grpc';
    return this.parts.nearby === undefined ? 'framed' : 'nearby';
  }

  /** The route to try immediately after one has failed to connect. */
  private nextRoute({ cause }: Failure): Route | undefined {
    if (this.route === 'nearby') return 'framed';
    return isProtocolRefused(cause) && this.parts.settings.transport === 'auto'
      ? 'grpc'
      : undefined;
  }

  private connect(route = this.firstRoute()): void {
    const greetedEpoch = this.ringEpoch;
    this.route = route;
    const main = this.open(route, {
      onWelcome: (greeting) => this.welcomed(greeting, greetedEpoch),
      onLost: (failure) => this.main === main && this.lost(failure),
    });
    this.main = main;
  }

  private welcomed({ devices, offersGrpc, ownsRows }: Greeting, greetedEpoch: number): void {
    const { settings, log } = this.parts;
    this.devices = devices;
    this.ownsRows = ownsRows === true;
    this.connected = true;
    this.attempts = 0;
    if (greetedEpoch !== this.ringEpoch) void this.announce(this.ringEpoch);
    this.heartbeat.connected();
    log.debug({ devices }, 'connected to a node');
    this.wantsControl = offersGrpc === true && settings.transport === 'auto';
    if (this.wantsControl) this.connectControl(0);
  }

  /** Without blobs, nothing can delay a control call, and gRPC's pings are costly. */
  private followIdleness(isIdle: boolean): void {
    const { control } = this;
    const nowMs = this.parts.clock.monotonicMs();
    if (this.main?.carriesBulk === true) this.bulkSeenMs = nowMs;
    const isResting = isIdle && nowMs - this.bulkSeenMs > bulkRememberedMs;
    if (isResting && control !== undefined) {
      this.control = undefined;
      this.retire(control);
    }
    if (!isResting && control === undefined && this.wantsControl && this.connected)
      this.connectControl(0);
  }

  private dialSpare(): void {
    const { main, control, ringEpoch: greetedEpoch } = this;
    if (!this.connected || this.spare !== undefined) return;
    // Each connection then owes a reply, so a connection that stays silent is known to be stuck.
    const [mainHeard, controlHeard] = [main, control].map((one) => {
      void one?.probe();
      return one?.messagesReceived;
    });
    const spare = this.open(this.route, {
      onWelcome: (greeting) => {
        this.spare = undefined;
        if (main?.messagesReceived !== mainHeard) {
          spare.close();
          if (control?.messagesReceived === controlHeard) control?.close();
          return;
        }
        this.main = spare;
        main?.close();
        this.control?.close();
        this.control = undefined;
        this.welcomed(greeting, greetedEpoch);
      },
      onLost: (failure) => {
        if (this.spare === spare) this.spare = undefined;
        if (this.main === spare) this.lost(failure);
      },
    });
    this.spare = spare;
  }

  private redial(): void {
    if (!this.connected || this.spare !== undefined) return;
    const greetedEpoch = this.ringEpoch;
    const next = this.open(this.route, {
      onWelcome: () => {
        const { main, control } = this;
        [this.main, this.control, this.spare] = [next, undefined, undefined];
        for (const old of [main, control]) if (old !== undefined) this.retire(old);
        if (greetedEpoch !== this.ringEpoch) void this.announce(this.ringEpoch);
        if (control !== undefined) this.connectControl(0);
      },
      onLost: (failure) => {
        if (this.spare === next) this.spare = undefined;
        if (this.main === next) this.lost(failure);
      },
    });
    this.spare = next;
  }

  private retire(exchange: Exchange): void {
    this.retiring.add(exchange);
    this.parts.clock.after(retireCheckMs, () => {
      if (exchange.isInUse) return this.retire(exchange);
      this.retiring.delete(exchange);
      exchange.close();
    });
  }

  private connectControl(failures: number): void {
    const { main } = this;
    const { clock, log } = this.parts;
    let attempts = failures;
    const reconnect = (failure: Failure) => {
      if (main !== this.main || main?.usable !== true || control !== this.control) return;
      if (attempts === 1)
        log.warn({ err: failure }, 'gRPC to a node fails; all calls use the framed connection');
      this.connectControl(attempts + 1);
    };
    const control = this.open('grpc', {
      onWelcome: () => {
        attempts = 0;
      },
      onLost: (failure) => clock.after(this.reconnectDelayMs(attempts), () => reconnect(failure)),
    });
    this.control = control;
  }

  private open(route: Route, events: Pick<ExchangeParts, 'onWelcome' | 'onLost'>): Exchange {
    const { cluster, client, clock, settings, expectedDevices = [] } = this.parts;
    const { ringEpoch } = this;
    const onMessage = () => this.heartbeat.noteMessage();
    const link = this.dial(route);
    const exchange: Exchange = new Exchange({
      onRedial: () => this.retiring.has(exchange) || this.redial(),
      link,
      cluster,
      client,
      ringEpoch,
      expectedDevices,
      isOtherNode: this.parts.isOtherNode,
      clock,
      settings,
      onMessage,
      ...events,
    });
    return exchange;
  }

  private dial(route: Route): NodeTransport {
    if (route === 'grpc') return dialGrpc(this.parts);
    return dialSocket(route === 'nearby' ? { ...this.parts, ...this.parts.nearby } : this.parts);
  }

  private lost(failure: Failure): void {
    const next = this.connected ? undefined : this.nextRoute(failure);
    this.connected = false;
    this.spare?.close();
    this.control?.close();
    this.control = undefined;
    if (this.closed) return;
    if (next !== undefined) {
      this.connect(next);
      return;
    }
    this.lastFailure = failure;
    this.heartbeat.lost();
    const { clock, log } = this.parts;
    if (this.attempts === 0) log.warn({ err: failure }, 'lost the connection to a node');
    clock.after(this.reconnectDelayMs(this.attempts++), () => {
      if (!this.closed) this.connect();
    });
  }

  private reconnectDelayMs(attempts: number): number {
    const { settings, random } = this.parts;
    const backoff = { firstMs: settings.reconnectMs, maxMs: settings.reconnectMsMax };
    return backoffMs(attempts, backoff, random);
  }
}
