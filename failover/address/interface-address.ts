/**
 * The virtual IP on this machine's interface, through rtnetlink(7) and packet(7). The calls are
 * synchronous, so that no queue or child process lies between a check of the lease and its use.
 */
import * as fs from 'node:fs';
import { constants, networkInterfaces } from 'node:os';
import { describeErrno, Failure } from '#common';
import { loadKoffi } from '#common/system/koffi';
import { type AddressPlan, badAddress, planAddress } from './address-plan.ts';

export interface InterfaceAddress {
  readonly address: string;
  /** Adds or renews the address. The kernel removes it after the lifetime. */
  set(lifetimeSeconds: number): void;
  remove(): void;
  /** Sends a gratuitous ARP. Fails if the interface has lost its carrier. */
  announce(): void;
  /** Sends IPv4 packets, each with its header. Like any packets, they may be dropped. */
  send(packets: readonly Buffer[]): void;
}

const family = { inet: 2, netlink: 16, packet: 17 };
/** `SOCK_DGRAM`, or `SOCK_RAW` with `IPPROTO_RAW`; both `SOCK_NONBLOCK | SOCK_CLOEXEC`. */
const socketKinds = { datagram: [0x80802, 0], raw: [0x80803, 255] } as const;
/** `NLM_F_REQUEST | NLM_F_ACK`, and for a new address `NLM_F_REPLACE | NLM_F_CREATE`. */
const requests = { set: { type: 20, flags: 0x505 }, remove: { type: 21, flags: 0x5 } };
const attributes = { local: 2, cacheInfo: 6 };

/** Fails with the reason why this member cannot hold the address. */
export function planOnThisMachine(member: string, address: string): AddressPlan {
  const plan = planAddress({ address, member, interfaces: networkInterfaces() });
  if (process.getuid?.() === 0) return plan;
  throw badAddress(
    `Member ${member} does not run as root, which a virtual IP needs. Run it as root, or use a load balancer with --external`,
  );
}

export function openInterfaceAddress(member: string, address: string): InterfaceAddress {
  const { interfaceName } = planOnThisMachine(member, address);
  const koffi = loadKoffi();
  const libc = koffi.load(null);
  const socket = libc.func('int socket(int, int, int)');
  const sendTo = libc.func('intptr_t sendto(int, void *, size_t, int, void *, uint32_t)');
  const index = Number(libc.func('uint32_t if_nametoindex(const char *)')(interfaceName));
  const ip = Buffer.from(address.split('.').map(Number));

  const refusal = (errno: number) =>
    new Failure(
      'unreachable',
      'address-not-held',
      `The kernel refuses ${address} on ${interfaceName}: ${describeErrno(errno)}. Check the interface, and that Pileus has CAP_NET_ADMIN and CAP_NET_RAW`,
    );
  const withSocket = (domain: number, use: (fd: number) => void) => {
    const fd = Number(socket(domain, ...socketKinds[domain === family.inet ? 'raw' : 'datagram']));
    if (fd < 0) throw refusal(koffi.errno());
    try {
      use(fd);
    } finally {
      fs.closeSync(fd);
    }
  };
  const change = (request: keyof typeof requests, more: Buffer[]) =>
    withSocket(family.netlink, (fd) => {
      const body = [
        Buffer.of(family.inet, 32, 0, 0),
        words(index),
        attribute(attributes.local, ip),
      ];
      fs.writeSync(fd, netlinkMessage(requests[request], [...body, ...more]));
      // The kernel has queued its answer by now.
      const answer = Buffer.alloc(256);
      fs.readSync(fd, answer);
      const errno = -answer.readInt32LE(16);
      const isGone = [constants.errno.EADDRNOTAVAIL, constants.errno.ENODEV].includes(errno);
      if (errno !== 0 && !(request === 'remove' && isGone)) throw refusal(errno);
    });

  return {
    address,
    set: (seconds) =>
      change('set', [attribute(attributes.cacheInfo, words(seconds, seconds, 0, 0))]),
    remove: () => change('remove', []),
    announce: () => {
      const mac = hex(planOnThisMachine(member, address).mac.replaceAll(':', ''));
      // RFC 5227, section 2.3: a request whose sender and target are both this address.
      const arp = Buffer.concat([hex('0001080006040001'), mac, ip, Buffer.alloc(6), ip]);
      // A `sockaddr_ll` for ARP to the broadcast address.
      const to = Buffer.concat([hex('11000806'), words(index), hex('00000006ffffffffffff0000')]);
      withSocket(family.packet, (fd) => {
        if (Number(sendTo(fd, arp, arp.length, 0, to, to.length)) >= 0) return;
        // A full queue drops this announcement, and the next announcement follows in a second.
        const errno = koffi.errno();
        if (![constants.errno.ENOBUFS, constants.errno.EAGAIN].includes(errno))
          throw refusal(errno);
      });
    },
    send: (packets) =>
      withSocket(family.inet, (fd) => {
        for (const packet of packets) {
          // A `sockaddr_in` with the packet's destination.
          const to = Buffer.concat([words(family.inet), packet.subarray(16, 20), words(0, 0)]);
          sendTo(fd, packet, packet.length, 0, to, to.length);
        }
      }),
  };
}

const hex = (digits: string): Buffer => Buffer.from(digits, 'hex');

/** In the byte order of x86-64 and arm64. */
const words = (...values: number[]): Buffer => Buffer.from(Uint32Array.from(values).buffer);

const attribute = (type: number, value: Buffer): Buffer =>
  Buffer.concat([words((type << 16) | (4 + value.length)), value]);

function netlinkMessage({ type, flags }: typeof requests.set, parts: readonly Buffer[]): Buffer {
  const body = Buffer.concat(parts);
  return Buffer.concat([words(16 + body.length, (flags << 16) | type, 1, 0), body]);
}
