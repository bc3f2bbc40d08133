/** Networks as people type them. */
import { isIP, SocketAddress } from 'node:net';
import { Failure } from '../failure.ts';

/** Returns `ADDRESS/LENGTH`, in which an address has one spelling. It may lack the length. */
export function parseNetwork(text: string): string {
  const [, typed = '', digits] = /^([\da-f.:]+)(?:\/(\d{1,3}))?$/i.exec(text.trim()) ?? [];
  const [family, bits] = isIP(typed) === 6 ? (['ipv6', 128] as const) : (['ipv4', 32] as const);
  const length = Number(digits ?? bits);
  if (isIP(typed) === 0 || length > bits) {
    const message = `${JSON.stringify(text)} is no network. Write it like 192.168.1.0/24, or give one IP address`;
    throw new Failure('invalid', 'bad-network', message);
  }
  const { address } = new SocketAddress({ address: typed, family });
  // The NFS server would export nothing, also to the other networks.
  if ((length > 99 && length < 128) || (family === 'ipv6' && address.includes('.'))) {
    const message = `NFS cannot admit the network ${text.trim()}. Give single addresses or a prefix of at most 99 bits, and write IPv4 addresses without ::`;
    throw new Failure('invalid', 'bad-network', message);
  }
  return `${length === 0 ? { ipv4: '0.0.0.0', ipv6: '::' }[family] : address}/${length}`;
}
