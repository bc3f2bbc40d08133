/**
 * A multicast datagram by which a member that misses another says where it is
 * (docs/formats/member-calls.md). The datagram holds no secret, and a receiver takes it only as a
 * hint.
 */
import { createSocket, type Socket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { type Logger, messageOf } from '#common';
import { type BaseAddress, isLoopback, portBaseMax } from '../../ports.ts';
import type { Member } from '../member.ts';

export type BeaconListener = (id: string, address: BaseAddress) => void;

export interface Beacon {
  /** Sends one announcement, and listens for the announcements of other members until `close`. */
  announce(onHeard: BeaconListener): Promise<void>;
  close(): void;
}

/** In the local scope of RFC 2365. The port is fixed, since the port base may change too. */
const group = { address: '239.255.80.87', port: 8087 } as const;

export const encodeBeacon = ({ id, portBase }: Pick<Member, 'id' | 'portBase'>): string =>
  `pileus-member 1 ${id} ${portBase}\n`;

export function decodeBeacon(text: string): Pick<Member, 'id' | 'portBase'> | undefined {
  const [, id, digits] = /^pileus-member 1 ([0-9a-f]{16}) (\d{4,5})\n$/.exec(text) ?? [];
  const portBase = Number(digits);
  return id !== undefined && portBase >= 1024 && portBase <= portBaseMax
    ? { id, portBase }
    : undefined;
}

/** Uses only the interface of the member's own IPv4 address, so it needs no route. */
export class LinkBeacon implements Beacon {
  private readonly self: Member;
  private readonly log: Logger;
  private socket: Socket | undefined;
  private lastProblem = '';

  constructor(self: Member, log: Logger) {
    this.self = self;
    this.log = log;
  }

  async announce(onHeard: BeaconListener): Promise<void> {
    try {
      if (this.socket === undefined) await this.open(onHeard);
      this.socket?.send(encodeBeacon(this.self), group.port, group.address);
    } catch (error) {
      this.fail(error);
    }
  }

  close(): void {
    this.socket?.close();
    this.socket = undefined;
  }

  private async open(onHeard: BeaconListener): Promise<void> {
    const { address, family } = await lookup(this.self.host, { order: 'ipv4first' });
    if (family !== 4 || isLoopback(address)) return;
    const socket = createSocket({ type: 'udp4', reuseAddr: true });
    this.socket = socket;
    // Bound to the group, the socket receives no unicast datagram, which a router would forward.
    await once(socket.bind(group), 'listening');
    socket.on('error', (error) => this.fail(error));
    socket.on('message', (bytes, sender) => {
      const heard = decodeBeacon(bytes.toString('latin1'));
      if (heard !== undefined)
        onHeard(heard.id, { host: sender.address, portBase: heard.portBase });
    });
    socket.addMembership(group.address, address);
    socket.setMulticastInterface(address);
    socket.setMulticastTTL(1);
  }

  /** Members are found without the beacon too, so its failure is only logged. */
  private fail(error: unknown): void {
    this.close();
    const problem = `cannot announce this member on its link: ${messageOf(error)}`;
    if (problem !== this.lastProblem) this.log.warn(problem);
    this.lastProblem = problem;
  }
}
