/** A simulated transport for the link between regions, with the failure modes of TCP. */
import { X509Certificate } from 'node:crypto';
import { renderAddress } from '#common';
import type {
  ClientSession,
  IncomingRequest,
  OutgoingRequest,
  Transport,
} from '#replicator/regions/link/transport';
import type { CertificateAndKey } from '#wire';
import type { SimulationRun } from '../../failover/scene.ts';
import type { HostClock } from '../../simulation/host-clock.ts';

export interface NetworkHost {
  readonly region: string;
  readonly address: string;
  readonly clock: HostClock;
}

interface Server extends NetworkHost {
  readonly fingerprint: string;
  serve(request: IncomingRequest): Promise<void>;
}

type NetworkScene = Pick<SimulationRun, 'clock' | 'random' | 'messages'>;

const retransmitMs = 1_000;

export class RegionNetwork {
  /** `from to`, where each is a region's name or a member's address. A cut is one-way. */
  readonly cuts = new Set<string>();
  /** The probability that a packet is lost. Every tenth loss resets the connection. */
  loss = 0;
  readonly scene: NetworkScene;
  private readonly servers = new Map<string, Server>();
  private readonly fingerprints = new Map<string, string>();
  private readonly responses = new Map<string, number>();

  constructor(scene: NetworkScene) {
    this.scene = scene;
  }

  transportOf(host: NetworkHost): Transport {
    return {
      connect: async (address, own, timeoutMs) => {
        const server = this.servers.get(address);
        if (server === undefined) throw new Error(`connect ECONNREFUSED ${address}`);
        const session = new SimSession(this, { host, server, client: this.fingerprintOf(own) });
        await session.handshake(timeoutMs);
        return session;
      },
      listen: async (address, own, serve) => {
        const key = renderAddress(address);
        this.servers.set(key, { ...host, fingerprint: this.fingerprintOf(own), serve });
        return { close: () => void this.servers.delete(key) };
      },
    };
  }

  isCut(from: NetworkHost, to: NetworkHost): boolean {
    return [from.region, from.address].some(
      (source) =>
        this.cuts.has(`${source} ${to.region}`) || this.cuts.has(`${source} ${to.address}`),
    );
  }

  noteResponse(host: NetworkHost, region: string): void {
    this.responses.set(`${host.address} ${region}`, this.scene.clock.monotonicMs());
  }

  /** The time since the host last received a response from any member of the region. */
  silenceMs(host: NetworkHost, region: string): number {
    return this.scene.clock.monotonicMs() - (this.responses.get(`${host.address} ${region}`) ?? 0);
  }

  private fingerprintOf({ certificate }: CertificateAndKey): string {
    const fingerprint =
      this.fingerprints.get(certificate) ?? new X509Certificate(certificate).fingerprint256;
    this.fingerprints.set(certificate, fingerprint);
    return fingerprint;
  }
}

interface SessionEnds {
  readonly host: NetworkHost;
  readonly server: Server;
  /** The fingerprint of the host's certificate. */
  readonly client: string;
}

class SimSession implements ClientSession {
  readonly fingerprint: string;
  isOpen = true;
  private readonly network: RegionNetwork;
  private readonly ends: SessionEnds;
  private readonly inFlight = new Set<(error: Error) => void>();

  constructor(network: RegionNetwork, ends: SessionEnds) {
    this.network = network;
    this.ends = ends;
    this.fingerprint = ends.server.fingerprint;
  }

  async handshake(timeoutMs: number): Promise<void> {
    const { host, server } = this.ends;
    try {
      await this.within<void>(timeoutMs, (resolve) =>
        this.transmit(host, server, () => this.transmit(server, host, resolve)),
      );
    } catch (error) {
      this.close();
      throw error;
    }
  }

  async send({ path, headers, body, bandwidth, idleMsMax }: OutgoingRequest): Promise<Buffer> {
    const { host, server, client } = this.ends;
    await bandwidth.write(body, async () => {});
    const response = await this.within<Buffer>(idleMsMax, (resolve) => {
      const request: IncomingRequest = {
        fingerprint: client,
        path,
        headers,
        isAborted: false,
        readBody: async () => body,
        respond: async (bytes, limit) => {
          await limit.write(bytes, async () => {});
          this.transmit(server, host, () => resolve(bytes));
        },
      };
      this.transmit(host, server, () => void server.serve(request));
    });
    this.network.noteResponse(host, server.region);
    return response;
  }

  close(): void {
    this.isOpen = false;
    for (const reject of this.inFlight)
      this.ends.host.clock.run(() => reject(new Error('the connection was closed')));
  }

  private async within<T>(limitMs: number, start: (resolve: (value: T) => void) => void) {
    if (!this.isOpen) throw new Error('the connection was closed');
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const timer = this.ends.host.clock.after(limitMs, () => reject(new Error('no answer')));
    this.inFlight.add(reject);
    start(resolve);
    try {
      return await promise;
    } finally {
      timer.cancel();
      this.inFlight.delete(reject);
    }
  }

  /** A packet that is lost or cut off is sent again while the connection and its sender live. */
  private transmit(from: NetworkHost, to: NetworkHost, deliver: () => void): void {
    const { network } = this;
    const { clock, random } = network.scene;
    network.scene.messages++;
    clock.after(20 + random.unit() * 60, () => {
      const isLost = random.unit() < network.loss;
      if (!isLost && !network.isCut(from, to) && to.clock.isAlive) to.clock.run(deliver);
      else if (!network.isCut(from, to) && random.below(10) === 0) this.close();
      else from.clock.after(retransmitMs, () => this.isOpen && this.transmit(from, to, deliver));
    });
  }
}
