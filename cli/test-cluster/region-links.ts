/**
 * Regions of a simulated cluster: a bridge for each, and between each two a link that vde's `wirefilter` delays.
 * This machine reaches every region without delay. Ports between bridges are isolated, so no frame takes a second hop.
 */
import { spawn, spawnSync } from 'node:child_process';
import { ensurePackages } from '#server/packages';
import { bridgeOf, ip, type Namespaces, remove } from './namespaces.ts';

export const regionBridge = ({ tag }: Namespaces, region: number): string => `pcr${tag}-${region}`;

/** The interface by which region `from` sends to region `to`. */
export const linkEnd = ({ tag }: Namespaces, from: number, to: number): string =>
  `pcl${tag}-${from}-${to}`;

const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1);

export function makeRegions(network: Namespaces, regions: number, roundTripMs: number): void {
  ensurePackages(['vde2'], 'delayed links');
  for (const region of numbers(regions)) {
    const bridge = regionBridge(network, region);
    addSilent(bridge, ['link', 'add', bridge, 'type', 'bridge']);
    const [near, far] = [linkEnd(network, 0, region), linkEnd(network, region, 0)];
    ip('link', 'add', near, 'type', 'veth', 'peer', 'name', far);
    attachIsolated(near, bridgeOf(network));
    attachIsolated(far, bridge);
    for (const other of numbers(region - 1)) {
      const plugs = [plug(network, region, other), plug(network, other, region)] as const;
      const delay = ['=', 'wirefilter', '--delay', String(roundTripMs / 2), '='];
      const pipeline = [...plugs[0], ...delay, ...plugs[1]];
      // dpipe creates a process group, which a session leader cannot.
      spawn('sh', ['-c', 'dpipe "$@" &', 'sh', ...pipeline], {
        cwd: '/',
        detached: true,
        stdio: 'ignore',
      }).unref();
    }
  }
}

export function removeRegions(network: Namespaces, regions: number): void {
  spawnSync('pkill', ['--full', `^vde_plug tap://pcl${network.tag}-`]);
  for (const region of numbers(regions)) {
    for (const other of [0, ...numbers(regions)])
      remove('link', 'del', linkEnd(network, region, other));
    remove('link', 'del', regionBridge(network, region));
  }
}

function plug(network: Namespaces, from: number, to: number): string[] {
  const tap = linkEnd(network, from, to);
  addSilent(tap, ['tuntap', 'add', tap, 'mode', 'tap']);
  // The default of 1,000 frames drops packets as soon as the filter waits for a processor.
  ip('link', 'set', tap, 'txqueuelen', '20000');
  attachIsolated(tap, regionBridge(network, from));
  return ['vde_plug', `tap://${tap}`];
}

/** Linux answers ARP for its addresses on every interface; this machine must answer only at its own bridge. */
function addSilent(name: string, command: readonly string[]): void {
  ip(...command);
  ip('link', 'set', name, 'arp', 'off', 'up');
}

export function attachIsolated(port: string, bridge: string): void {
  ip('link', 'set', port, 'down', 'master', bridge);
  ip('link', 'set', port, 'type', 'bridge_slave', 'isolated', 'on');
  ip('link', 'set', port, 'up');
}
