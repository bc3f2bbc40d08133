/** The DNS servers of guests whose subnet names none. */
import * as fs from 'node:fs';
import { isIPv4 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { ifThere } from '#common/if-there';

/** Where the first names only a local stub, the others have that stub's upstream servers. */
const files = [
  '/etc/resolv.conf',
  '/run/systemd/resolve/resolv.conf',
  '/run/NetworkManager/no-stub-resolv.conf',
  '/run/dnsmasq/resolv.conf',
];

/** The setting `network.dnsServers`, or else the machine's current resolvers. */
export function guestResolvers(configured: readonly string[]): readonly string[] {
  if (configured.length > 0) return configured;
  return reachableResolvers(
    files.map((file) => ifThere(() => fs.readFileSync(file, 'utf8')) ?? ''),
    Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address)),
  );
}

/** Those of the first text that has any. Guests reach neither the host nor link-local addresses. */
export function reachableResolvers(texts: readonly string[], own: readonly string[]): string[] {
  const isReachable = (address: string) =>
    isIPv4(address) && !/^(0|127|169\.254)\./.test(address) && !own.includes(address);
  const lists = texts.map((text) =>
    [...new Set(text.match(/(?<=^nameserver[ \t]+)[^\s#;]+/gm))].filter(isReachable),
  );
  return lists.find((list) => list.length > 0) ?? [];
}
