/** TCP connections and unix sockets between simulated machines. Bytes arrive late and in order. */
import {
  type Address,
  type ErrnoName,
  type Random,
  renderAddress,
  type VirtualClock,
} from '#common';

/** A thread, or the clients. */
export interface Owner {
  readonly host: string;
  /** Its open connections, which the kernel resets when it dies. */
  readonly endpoints: Set<Endpoint>;
  /** Runs a callback now, after a pause, or never if the owner is dead. */
  run(what: () => void): void;
}

export interface Receiver {
  /** False asks for no more until `resume`. */
  data(bytes: Buffer): boolean;
  ended(): void;
  failed(name: ErrnoName): void;
}

type Segment = Buffer | 'open' | 'end' | ErrnoName;

/** A writer waits while its peer has not read this much. */
const windowBytes = 512 * 1024;

export class Endpoint {
  readonly network: Network;
  readonly address: Address;
  readonly host: string;
  peer: Endpoint = this;
  owner: Owner | undefined;
  private receiver: Receiver | undefined;
  private readonly sent: Segment[] = [];
  private readonly arrived: Segment[] = [];
  private isSending = false;
  private isPaused = false;
  private isClosed = false;
  private unreadBytes = 0;
  private onRoom: (() => void) | undefined;

  /** `address` is the listener's, at both ends. */
  constructor(network: Network, host: string, address: Address) {
    this.network = network;
    this.host = host;
    this.address = address;
  }

  own(owner: Owner): this {
    this.owner?.endpoints.delete(this);
    this.owner = owner;
    owner.endpoints.add(this);
    return this;
  }

  attach(receiver: Receiver): void {
    this.receiver = receiver;
    this.resume();
  }

  write(bytes: Buffer, done: () => void): void {
    this.send(bytes);
    this.unreadBytes += bytes.length;
    if (this.unreadBytes < windowBytes) done();
    else this.onRoom = done;
  }

  send(segment: Segment): void {
    if (this.isClosed) return;
    this.sent.push(segment);
    if (this.isSending) return;
    this.isSending = true;
    this.network.carry(this.host, this.peer.host, () => {
      this.isSending = false;
      for (const one of this.sent.splice(0)) this.peer.receive(one);
    });
  }

  resume(): void {
    this.isPaused = false;
    if (this.arrived.length > 0) this.network.time.after(0, () => this.deliver());
  }

  /** What was sent still arrives. */
  close(last: 'end' | ErrnoName = 'end'): void {
    this.send(this.arrived.some((one) => typeof one !== 'string') ? 'ECONNRESET' : last);
    this.isClosed = true;
    this.owner?.endpoints.delete(this);
  }

  /** The machine loses power. Its peer learns of that from a keepalive, or from the next boot. */
  vanish(): void {
    this.sent.length = 0;
    this.isClosed = true;
    const { random } = this.network.linkOf(this.host, this.peer.host);
    this.network.time.after(5000 + random.below(30_000), () => this.peer.fail());
  }

  fail(): void {
    this.receive('ECONNRESET');
  }

  private receive(segment: Segment): void {
    if (segment === 'open') this.network.accept(this);
    else if (!this.isClosed) {
      this.arrived.push(segment);
      this.deliver();
    } else if (typeof segment !== 'string' && this.network.isOn(this.host))
      this.network.carry(this.host, this.peer.host, () => this.peer.fail());
  }

  private deliver(): void {
    this.owner?.run(() => {
      const { arrived, receiver, peer } = this;
      while (receiver !== undefined && !this.isClosed && arrived[0] !== undefined) {
        const [next] = arrived;
        if (this.isPaused && typeof next !== 'string' && arrived.at(-1) !== 'ECONNRESET') return;
        arrived.shift();
        if (next === 'end') receiver.ended();
        else if (typeof next !== 'string') {
          this.isPaused = !receiver.data(next);
          peer.wasRead(next.length);
        } else if (next !== 'open') receiver.failed(next);
      }
    });
  }

  private wasRead(bytes: number): void {
    const { onRoom, network } = this;
    this.unreadBytes -= bytes;
    if (onRoom === undefined || this.unreadBytes >= windowBytes) return;
    this.onRoom = undefined;
    network.carry(this.peer.host, this.host, () => this.owner?.run(onRoom));
  }
}

/** One direction between two machines. Its delays do not depend on the traffic of other links. */
interface Link {
  readonly number: number;
  readonly random: Random;
  isCut: boolean;
  /** What was sent while it is cut. */
  readonly held: (() => void)[];
}

export class Network {
  readonly time: VirtualClock;
  /** By `listenerKey`. */
  readonly listeners = new Map<string, (endpoint: Endpoint) => void>();
  readonly poweredOff = new Set<string>();
  latencyMs = 0.3;
  /** Extra latency, by machine. */
  readonly delaysMs = new Map<string, number>();
  messages = 0;
  inFlight = 0;
  /** Called with each delivery, for the trace. */
  onMessage: (link: number) => void = () => {};
  private readonly links = new Map<string, Map<string, Link>>();
  private readonly randomFor: (purpose: string) => Random;
  private linkCount = 0;

  constructor(time: VirtualClock, randomFor: (purpose: string) => Random) {
    this.time = time;
    this.randomFor = randomFor;
  }

  linkOf(from: string, to: string): Link {
    const outgoing = this.links.get(from) ?? new Map<string, Link>();
    const known = outgoing.get(to);
    if (known !== undefined) return known;
    const random = this.randomFor(`link from ${from} to ${to}`);
    const link = { number: ++this.linkCount, random, isCut: false, held: [] };
    this.links.set(from, outgoing.set(to, link));
    return link;
  }

  isOn(host: string): boolean {
    return !this.poweredOff.has(host);
  }

  connect(owner: Owner, address: Address): Endpoint {
    const near = new Endpoint(this, owner.host, address).own(owner);
    const far = new Endpoint(this, 'path' in address ? owner.host : address.host, address);
    [near.peer, far.peer] = [far, near];
    near.send('open');
    return near;
  }

  accept(endpoint: Endpoint): void {
    const listener = this.listeners.get(listenerKey(endpoint.host, endpoint.address));
    if (listener !== undefined) listener(endpoint);
    else if (this.isOn(endpoint.host)) endpoint.close('ECONNREFUSED');
    else endpoint.vanish();
  }

  /** While a link is cut, TCP keeps what was sent, and delivers it afterwards. */
  carry(from: string, to: string, arrive: () => void): void {
    const extraMs = (this.delaysMs.get(from) ?? 0) + (this.delaysMs.get(to) ?? 0);
    const usualMs = from === to ? 0.02 : this.latencyMs + extraMs;
    const link = this.linkOf(from, to);
    const isLate = link.random.below(64) === 0;
    this.inFlight += 1;
    this.time.after(usualMs * (0.5 + link.random.unit()) + (isLate ? 5 : 0), () => {
      this.inFlight -= 1;
      if (link.isCut) return void link.held.push(() => this.carry(from, to, arrive));
      this.messages += 1;
      this.onMessage(link.number);
      arrive();
    });
  }

  /** In one direction, until the result is called. */
  cut(from: string, to: string): () => void {
    const link = this.linkOf(from, to);
    link.isCut = true;
    return () => {
      link.isCut = false;
      // Each connection retransmits at a time of its own.
      for (const resend of link.held.splice(0)) this.time.after(link.random.below(1000), resend);
    };
  }
}

export const listenerKey = (host: string, address: Address): string =>
  `${host} ${renderAddress(address)}`;
