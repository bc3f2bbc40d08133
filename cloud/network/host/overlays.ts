/**
 * GRE and VXLAN networks: each host has a bridge per network, which OVN treats as a physical
 * network. It has tunnels to all other hosts, keyed by the segmentation ID. Tunnels are protected
 * ports, which never forward to each other, so the full mesh has no loops.
 */
import type { Model } from '../ovn/model.ts';
import { overlayName } from '../ovn/naming.ts';
import type { HostSwitch } from './switch.ts';

export interface Overlay {
  readonly type: 'gre' | 'vxlan';
  readonly id: number;
}

export function overlaysOf(model: Model): Overlay[] {
  const overlays: Overlay[] = [];
  for (const network of model.network.values()) {
    const { 'provider:network_type': type, 'provider:segmentation_id': id } = network;
    if ((type === 'gre' || type === 'vxlan') && id !== null) overlays.push({ type, id });
  }
  return overlays.sort((one, other) => one.id - other.id || (one.type < other.type ? -1 : 1));
}

const prefixOf = (host: HostSwitch) => `p${host.options.tag.slice(-4)}`;

/** Short, since a device's name has at most 15 characters. */
const bridgeOf = (host: HostSwitch, { type, id }: Overlay) =>
  `${prefixOf(host)}${type === 'gre' ? 'g' : 'v'}${id.toString(36)}`;

/** Creates these overlays and removes all others. `peers` are the other hosts' addresses. */
export async function ensureOverlays(
  host: HostSwitch,
  overlays: readonly Overlay[],
  peers: readonly string[],
): Promise<void> {
  const desired = new Map(overlays.map((overlay) => [bridgeOf(host, overlay), overlay]));
  const present = (await host.configure(['list-br'])).split('\n');
  const pattern = new RegExp(`^${prefixOf(host)}[gv][0-9a-z]+$`);
  for (const bridge of present)
    if (pattern.test(bridge) && !desired.has(bridge))
      await host.configure(['--if-exists', 'del-br', bridge]);
  for (const [bridge, overlay] of desired) {
    const ports = present.includes(bridge) ? await host.configure(['list-ports', bridge]) : '';
    const surplus = ports
      .split('\n')
      .filter(
        (port) => port.startsWith(bridge) && Number(port.slice(bridge.length)) >= peers.length,
      );
    await host.configure(
      host.addBridgeCommand(bridge),
      ...surplus.map((port) => ['del-port', bridge, port]),
      ...peers.flatMap((peer, at) => tunnel(bridge, `${bridge}${at}`, overlay, peer)),
    );
  }
  await host.map(
    new Map([...desired].map(([bridge, { type, id }]) => [overlayName(type, id), bridge])),
  );
}

function tunnel(bridge: string, port: string, { type, id }: Overlay, peer: string): string[][] {
  return [
    ['--may-exist', 'add-port', bridge, port],
    ['set', 'Interface', port, `type=${type}`, `options:remote_ip=${peer}`, `options:key=${id}`],
    ['set', 'Interface', port, 'options:df_default=false'],
    ['set', 'Port', port, 'protected=true'],
  ];
}
