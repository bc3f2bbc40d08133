/** Calls and streams between gateways. A link breaks after three seconds of silence. */
import { createServer, type Socket } from 'node:net';
import type { GatewayPeers, HolderCalls } from '#block-gateway';
import { createMetrics, Failure, type Random, type VirtualClock } from '#common';
import { acceptRelay, PeerRouter } from '../../../block-gateway/routing/index.ts';
import type { HostClock } from '../simulation/host-clock.ts';
import type { Gateway, Started } from '../volumes/gateway.ts';

interface Node extends Started {
  readonly name: string;
  readonly clock: HostClock;
  /** When its process last ran. */
  awakeMs: number;
}

/** A call or stream in progress. */
interface Exchange {
  readonly ends: readonly [Node, Node];
  abort(): void;
}

type Call = (...args: unknown[]) => Promise<unknown>;

export const nbdSockets = { guest: '/run/guests.sock', external: '/run/external.sock' } as const;
const heartbeatMs = 500;
const silenceMsMax = 3000;

const unreachable = () => new Failure('unreachable', 'member-unreachable', 'The link is down');

export class Mesh {
  /** Pairs of names, in either order. */
  readonly cuts = new Set<string>();
  private readonly time: VirtualClock;
  private readonly random: Random;
  private readonly nodes = new Map<string, Node>();
  private readonly exchanges = new Set<Exchange>();
  private streams = 0;

  constructor(time: VirtualClock, random: Random) {
    this.time = time;
    this.random = random;
    this.heartbeat();
  }

  join({ name, front }: Gateway, started: Started): void {
    const node = { ...started, name, clock: front.clock, awakeMs: this.time.monotonicMs() };
    const { volumes, server } = started;
    this.nodes.set(volumes.routerParts.context.gateway, node);
    PeerRouter.install(volumes, this.peersOf(node), createMetrics());
    listen(node, nbdSockets.guest, (socket) => server.accept(socket, { local: false, host: name }));
    listen(node, nbdSockets.external, (socket) =>
      server.accept(socket, { local: false, remote: true }),
    );
  }

  private heartbeat(): void {
    for (const node of this.nodes.values())
      node.clock.run(() => {
        node.awakeMs = this.time.monotonicMs();
      });
    for (const exchange of this.exchanges)
      if (!this.isUp(...exchange.ends) && this.exchanges.delete(exchange)) exchange.abort();
    this.time.after(heartbeatMs, () => this.heartbeat());
  }

  private isUp(one: Node, other: Node): boolean {
    const responds = ({ clock, awakeMs }: Node) =>
      clock.isAlive && this.time.monotonicMs() - awakeMs < silenceMsMax;
    const isCut =
      this.cuts.has(`${one.name} ${other.name}`) || this.cuts.has(`${other.name} ${one.name}`);
    return responds(one) && responds(other) && !isCut;
  }

  private peersOf(from: Node): GatewayPeers {
    const reach = (gateway: string): Node => {
      const to = this.nodes.get(gateway);
      if (to === undefined || !this.isUp(from, to)) throw unreachable();
      return to;
    };
    return {
      others: () => [...this.nodes].flatMap(([name, node]) => (node === from ? [] : [name])),
      callsOf: (gateway) => {
        const to = reach(gateway);
        return this.carried(to.volumes.routerParts.local, from, to) as HolderCalls;
      },
      connect: async (gateway) => this.connect(from, reach(gateway)),
    };
  }

  /** Wraps the value's functions, so that `caller` invokes them remotely at `owner`. */
  private carried(value: unknown, caller: Node, owner: Node): unknown {
    if (typeof value === 'function')
      return (...args: unknown[]) =>
        this.call(caller, owner, () =>
          (value as Call)(...args.map((one) => this.carried(one, owner, caller))),
        );
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
    return Object.fromEntries(
      Object.entries(value).map(([key, part]) => [key, this.carried(part, caller, owner)]),
    );
  }

  private call(from: Node, to: Node, run: Call): Promise<unknown> {
    const send = ({ clock }: Node, arrive: () => void) =>
      void this.time.after(this.random.unit() ** 3 * 600, () => clock.run(arrive));
    return new Promise((resolve, reject) => {
      const exchange: Exchange = {
        ends: [from, to],
        abort: () => from.clock.run(() => reject(unreachable())),
      };
      const reply = (settle: (outcome: unknown) => void) => (outcome: unknown) =>
        send(from, () => this.exchanges.delete(exchange) && settle(outcome));
      this.exchanges.add(exchange);
      send(to, () => void run().then(reply(resolve), reply(reject)));
    });
  }

  private connect(from: Node, to: Node): Socket {
    const path = `/run/relay-${this.streams++}.sock`;
    const track = ({ clock }: Node, socket: Socket) => {
      const exchange: Exchange = {
        ends: [from, to],
        abort: () => clock.run(() => socket.destroy()),
      };
      this.exchanges.add(exchange);
      return socket.once('close', () => this.exchanges.delete(exchange));
    };
    listen(to, path, (far) => acceptRelay(to.server, track(to, far), from.name));
    const near = to.net.accept(path, from.clock);
    if (near === undefined) throw unreachable();
    return track(from, near);
  }
}

function listen({ net }: Node, path: string, take: (socket: Socket) => void): void {
  void net.listen(createServer(take), { path });
}
