/**
 * Regions of a simulated cluster: a bridge for each, and between each two a link that vde's
 * `wirefilter` delays. This machine reaches every region without delay. Ports between bridges are
 * isolated, so no frame takes a second hop.
 */

import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ensurePackages } from '#common/system/packages';
import { runToolSync, tryToolSync } from '#common/system/tools';
import { bridgeOf, ip, remove, type SimulatedNetwork } from './namespaces.ts';

export const regionBridge = ({ tag }: SimulatedNetwork, region: number): string =>
  `pcr${tag}-${region}`;

/** The interface by which region `from` sends to region `to`. */
export const linkEnd = ({ tag }: SimulatedNetwork, from: number, to: number): string =>
  `pcl${tag}-${from}-${to}`;

const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1);

export function makeRegions(network: SimulatedNetwork, regions: number, roundTripMs: number): void {
  ensurePackages(['vde2'], 'delayed links');
  for (const region of numbers(regions)) {
    const bridge = regionBridge(network, region);
    addSilent(bridge, ['link', 'add', bridge, 'type', 'bridge']);
    const [near, far] = [linkEnd(network, 0, region), linkEnd(network, region, 0)];
    ip('link', 'add', near, 'type', 'veth', 'peer', 'name', far);
    attachIsolated(near, bridgeOf(network));
    attachIsolated(far, bridge);
    for (const other of numbers(region - 1))
      startFilter(
        [addTap(network, region, other), addTap(network, other, region)],
        roundTripMs / 2,
      );
  }
}

/** wirefilter opens the taps itself: a `vde_plug` pipeline deadlocks when its pipes fill. */
function startFilter(taps: readonly string[], delayMs: number): void {
  const cwd = fs.mkdtempSync(join(tmpdir(), 'pileus-link-'));
  try {
    // The option cannot hold a URL because of its colon, but it can name a file that holds the URL.
    for (const tap of taps) fs.writeFileSync(join(cwd, tap), `tap://${tap}\n`);
    const options = ['--vde-plug', taps.join(':'), '--delay', String(delayMs), '--daemon'];
    // The daemon must not inherit the pipes, whose end `runToolSync` waits for.
    runToolSync(
      ['sh', '-c', 'exec "$0" "$@" </dev/null >/dev/null 2>&1', 'wirefilter', ...options],
      { cwd },
    );
  } finally {
    fs.rmSync(cwd, { recursive: true });
  }
}

export function removeRegions(network: SimulatedNetwork, regions: number): void {
  tryToolSync(['pkill', '--full', `^wirefilter --vde-plug pcl${network.tag}-`]);
  for (const region of numbers(regions)) {
    for (const other of [0, ...numbers(regions)])
      remove('link', 'del', linkEnd(network, region, other));
    remove('link', 'del', regionBridge(network, region));
  }
}

function addTap(network: SimulatedNetwork, from: number, to: number): string {
  const tap = linkEnd(network, from, to);
  addSilent(tap, ['tuntap', 'add', tap, 'mode', 'tap']);
  // The default of 1,000 frames drops packets as soon as the filter waits for a processor.
  ip('link', 'set', tap, 'txqueuelen', '20000');
  attachIsolated(tap, regionBridge(network, from));
  return tap;
}

/** Linux answers ARP on every interface, but this machine must do so only on its bridge. */
function addSilent(name: string, command: readonly string[]): void {
  ip(...command);
  ip('link', 'set', name, 'arp', 'off', 'up');
}

export function attachIsolated(port: string, bridge: string): void {
  ip('link', 'set', port, 'down', 'master', bridge);
  ip('link', 'set', port, 'type', 'bridge_slave', 'isolated', 'on');
  ip('link', 'set', port, 'up');
}
