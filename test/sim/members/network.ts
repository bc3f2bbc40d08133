/** A simulated transport for the mesh: ordered byte streams that are delayed, cut and reset. */
import { Duplex } from 'node:stream';
import type { Beacon, BeaconListener } from '#membership/members/addresses/link-beacon';
import type { Member } from '#membership/members/member';
import type { Mesh } from '#membership/members/mesh/mesh';
import { type MeshTransport, memberUnreachable } from '#membership/members/mesh/transport';
import { readLine } from '#wire/rpc/read-line';
import type { SimulationRun } from '../failover/scene.ts';
import type { HostClock } from '../simulation/host-clock.ts';

/** One life of a member's process. */
export interface NetworkHost {
  readonly name: string;
  readonly id: string;
  readonly clock: HostClock;
}

const retransmitMs = 400;
/** After this many attempts, the data of a closed connection is dropped. */
const attemptsMax = 20;

export class MemberNetwork {
  /** `from to`. A cut is one-way. */
  readonly cuts = new Set<string>();
  /** One packet in so many is delayed by up to three seconds. */
  delayOdds = Number.POSITIVE_INFINITY;
  /** A cut link delivers everything when it heals, also on connections that were closed. */
  isLossless = false;
  readonly scene: SimulationRun;
  readonly link = new SimLink(this);
  private readonly servers = new Map<string, { host: NetworkHost; mesh: Mesh }>();

  constructor(scene: SimulationRun) {
    this.scene = scene;
  }

  listen(host: NetworkHost, mesh: Mesh): void {
    this.servers.set(host.name, { host, mesh });
  }

  isCut(from: string, to: string): boolean {
    return this.cuts.has(`${from} ${to}`);
  }

  latencyMs(): number {
    const { random } = this.scene;
    return random.unit() * (random.unit() * this.delayOdds < 1 ? 3_000 : 20);
  }

  transportOf(host: NetworkHost): MeshTransport {
    return {
      dial: ({ name, host: address }, protocol, timeoutMs) =>
        new Promise((resolve, reject) => {
          const server = this.servers.get(name);
          if (server?.mesh.self.host !== address)
            return reject(memberUnreachable(name, 'nothing listens'));
          const [near, far] = [new Socket(this, host), new Socket(this, server.host)];
          near.connect(far, () => server.mesh.take(far, host.id));
          far.connect(near);
          const limit = host.clock.after(timeoutMs, () => near.destroy());
          near.once('close', () => reject(memberUnreachable(name, 'the connection failed')));
          near.write(`${protocol}\n`);
          readLine(near, () => {
            limit.cancel();
            resolve(near);
          });
        }),
    };
  }
}

/** The beacons by which members on one link find each other. */
class SimLink {
  /** False on a routed network. */
  hasMulticast = true;
  private readonly network: MemberNetwork;
  private readonly listeners = new Map<NetworkHost, BeaconListener>();

  constructor(network: MemberNetwork) {
    this.network = network;
  }

  beaconOf(sender: NetworkHost, self: Member): Beacon {
    const { network, listeners } = this;
    return {
      announce: async (onHeard) => {
        listeners.set(sender, onHeard);
        for (const [receiver, listener] of this.hasMulticast ? listeners : []) {
          if (!receiver.clock.isAlive) listeners.delete(receiver);
          else if (!network.isCut(sender.name, receiver.name))
            receiver.clock.after(network.latencyMs(), () => listener(self.id, self));
        }
      },
      close: () => listeners.delete(sender),
    };
  }
}

/** The garbage collector decides when `Link` sends these, so they would make runs differ. */
const isReleaseFrame = (bytes: Buffer) => bytes.length < 48 && bytes.includes('release');

class Socket extends Duplex {
  private readonly network: MemberNetwork;
  private readonly host: NetworkHost;
  private other: Socket | undefined;
  private accept: (() => void) | undefined;
  /** Undefined closes the connection. */
  private readonly unsent: (Buffer | undefined)[] = [];

  constructor(network: MemberNetwork, host: NetworkHost) {
    super();
    this.network = network;
    this.host = host;
  }

  /** `accept` runs at the other end when the first packet arrives. */
  connect(other: Socket, accept?: () => void): void {
    this.other = other;
    this.accept = accept;
  }

  override _read(): void {
    // There is no backpressure.
  }

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    const bytes = Buffer.concat(chunks.map(({ chunk }) => chunk));
    if (!isReleaseFrame(bytes)) this.send(bytes);
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.send(undefined);
    done(error);
  }

  private send(bytes: Buffer | undefined): void {
    const { network } = this;
    network.scene.messages++;
    if (this.unsent.push(bytes) === 1)
      network.scene.clock.after(network.latencyMs(), () => this.deliver(1));
  }

  private deliver(attempt: number): void {
    const { network, host, other, accept } = this;
    if (other === undefined) return;
    if (network.isCut(host.name, other.host.name)) {
      if (network.isLossless || attempt < attemptsMax || (!this.destroyed && host.clock.isAlive))
        network.scene.clock.after(retransmitMs, () => this.deliver(attempt + 1));
      return;
    }
    const packets = this.unsent.splice(0);
    this.accept = undefined;
    if (!other.host.clock.isAlive) host.clock.run(() => this.destroy());
    other.host.clock.run(() => {
      accept?.();
      for (const bytes of packets)
        if (bytes === undefined) other.destroy();
        else if (!other.destroyed) other.push(bytes);
    });
  }
}
