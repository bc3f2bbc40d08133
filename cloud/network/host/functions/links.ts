/** An instance's network namespace, and the veth pairs that are its only way out. */
import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { ensureNamespace, hasNamespace, run } from '../commands.ts';
import { attach, detach } from '../host-network.ts';
import type { HostSwitch } from '../switch.ts';
import type { FunctionPort } from './kind.ts';

export interface InstanceNetwork {
  readonly id: string;
  readonly ports: readonly FunctionPort[];
  readonly before: readonly FunctionPort[];
  readonly monitors: boolean;
  /** A process in the namespace, if one runs. */
  readonly inhabitant: number | undefined;
}

const monitorMtu = 9_000;

export const namespaceOf = (host: HostSwitch, id: string): string =>
  `pf-${host.options.tag}-${id.slice(0, 8)}`;

const prefixOf = (id: string): string => `pf${id.slice(0, 8)}`;

/** The switch's end of a port, or without `portId` of the monitor device. */
export const outerDevice = (id: string, portId = ''): string =>
  `${prefixOf(id)}${hash('sha256', portId).slice(0, 5)}`;

/** A new namespace inherits forwarding from the machine. */
const settings = [
  'cd /proc/sys/net',
  'echo 0 >ipv4/ip_forward',
  'echo 0 >ipv4/ip_unprivileged_port_start',
  '[ ! -d ipv6 ] || echo 0 >ipv6/conf/default/accept_ra',
];

/** Idempotent. Every interpolated value has passed the patterns of `Assignment`. */
export async function ensureLinks(host: HostSwitch, links: InstanceNetwork): Promise<void> {
  const { id, ports, before, monitors, inhabitant } = links;
  const namespace = namespaceOf(host, id);
  await ensureNamespace(namespace, inhabitant);
  const pairs = [
    ...ports.map(({ id: portId, device, mtu }) => ({
      outer: outerDevice(id, portId),
      device,
      mtu,
    })),
    ...(monitors ? [{ outer: outerDevice(id), device: 'mon0', mtu: monitorMtu }] : []),
  ];
  const listed = await host.tool('ip', '-br', 'link', 'show', 'type', 'veth');
  const present: string[] = listed.match(new RegExp(`^${prefixOf(id)}\\w+`, 'gm')) ?? [];
  const stale = present.filter((name) => !pairs.some(({ outer }) => outer === name));
  for (const name of stale) await detach(host, name);
  const outside = pairs.flatMap(({ outer, device, mtu }) => [
    ...(present.includes(outer)
      ? []
      : [`link add ${outer} type veth peer name ${device} netns ${namespace}`]),
    `link set ${outer} mtu ${mtu} arp off up`,
  ]);
  const deletions = stale.map((name) => `link delete ${name}`);
  await host.tool('sh', '-ec', batch([...deletions, ...outside]));
  const inside = [
    ...(inhabitant === undefined ? settings : []),
    ...(host.datapath === 'netdev' ? ports.map(({ device }) => `ethtool -K ${device} tx off`) : []),
    batch([
      'link set lo up',
      ...(monitors ? [`link set mon0 mtu ${monitorMtu} arp off promisc on up`] : []),
      ...ports.flatMap((port) => portCommands(port, before)),
    ]),
  ];
  await run('sh', ['-ec', inside.join('\n')], { namespace });
  for (const port of ports) await attach(host, outerDevice(id, port.id), { ...port, deviceId: id });
  if (monitors)
    await host.configure(['--may-exist', 'add-port', host.names.integration, outerDevice(id)]);
}

const batch = (commands: readonly string[]): string =>
  ["ip -batch - <<'END'", ...commands, 'END'].join('\n');

function portCommands(port: FunctionPort, before: readonly FunctionPort[]): string[] {
  const { device, macAddress, mtu, addresses, routes } = port;
  const stale = (before.find(({ id }) => id === port.id)?.routes ?? []).filter(
    (old) => !routes.some(({ destination }) => destination === old.destination),
  );
  const route = ({ destination, nexthop }: FunctionPort['routes'][number]): string =>
    `${destination} via ${nexthop} dev ${device} metric 512 onlink`;
  return [
    `link set dev ${device} address ${macAddress} mtu ${mtu} up`,
    ...addresses.map(
      (address) =>
        `address replace ${address} dev ${device}${address.includes(':') ? ' nodad' : ''}`,
    ),
    // Deleting a route that is already gone would fail.
    ...[...stale, ...routes].map((one) => `route replace ${route(one)}`),
    ...stale.map((one) => `route delete ${route(one)}`),
  ];
}

/** The switch's database also remembers instances from before a reboot. */
export async function detachOthers(host: HostSwitch, retained: ReadonlySet<string>): Promise<void> {
  const prefixes = new Set([...retained].map(prefixOf));
  const names = await host.configure(['--bare', '--columns=name', 'list', 'Port']);
  for (const [name, prefix = ''] of names.matchAll(/^(pf[0-9a-f]{8})[0-9a-f]{5}$/gm))
    if (!prefixes.has(prefix)) await detach(host, name);
}

export async function removeNamespace(namespace: string): Promise<void> {
  if (hasNamespace(namespace)) await run('ip', ['netns', 'delete', namespace]);
  else fs.rmSync(`/run/netns/${namespace}`, { force: true });
}
