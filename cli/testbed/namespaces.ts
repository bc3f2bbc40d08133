/** Simulated machines as network namespaces on a bridge, which this machine is on too. */

import { Failure } from '#common';
import { installAdvice } from '#common/system/distribution';
import { type ToolResult, tryToolSync } from '#common/system/tools';

export interface SimulatedNetwork {
  /** Part of every name, so that several clusters can be on one machine. */
  readonly tag: string;
  /** The first three octets of all addresses. */
  readonly network: string;
}

const hostOctet = 1;

export const bridgeOf = ({ tag }: SimulatedNetwork): string => `pcb-${tag}`;
export const namespaceOf = ({ tag }: SimulatedNetwork, name: string): string => `pc-${tag}-${name}`;
export const addressAt = ({ network }: SimulatedNetwork, octet: number): string =>
  `${network}.${octet}`;

/** Creates the bridge on an unused subnet, which its alternative name claims atomically. */
export function claimNetwork(tag: string): SimulatedNetwork {
  const taken = run(['-o', '-4', 'addr', 'show']).stdout;
  const bridge = bridgeOf({ tag, network: '' });
  // Without a fixed MAC address, a bridge changes its address when a port is removed.
  ip('link', 'add', bridge, 'address', '02:70:63:00:00:01', 'type', 'bridge');
  for (let third = 0; third < 256; third++) {
    if (taken.includes(` 10.213.${third}.`)) continue;
    const claim = ['link', 'property', 'add', 'dev', bridge, 'altname', `pcn-10-213-${third}`];
    const { status, stderr } = run(claim);
    if (status !== 0 && stderr.includes('exists')) continue;
    const these = { tag, network: `10.213.${third}` };
    ip('addr', 'add', `${addressAt(these, hostOctet)}/24`, 'dev', bridge);
    ip('link', 'set', bridge, 'up');
    return these;
  }
  remove('link', 'del', bridge);
  throw new Failure(
    'busy',
    'no-network',
    'All networks 10.213.0.0/24 to 10.213.255.0/24 are taken. Remove a test cluster with pileus testbed down',
  );
}

/** `octet` is the last octet of the address; 1 is this machine. */
export function makeNamespace(these: SimulatedNetwork, name: string, octet: number): void {
  const namespace = namespaceOf(these, name);
  const inside = ['-n', namespace];
  const wire = `pc${these.tag}${octet}`;
  ip('netns', 'add', namespace);
  ip('link', 'add', wire, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', namespace);
  ip('link', 'set', wire, 'master', bridgeOf(these), 'up');
  ip(...inside, 'link', 'set', 'lo', 'up');
  ip(...inside, 'addr', 'add', `${addressAt(these, octet)}/24`, 'dev', 'eth0');
  ip(...inside, 'link', 'set', 'eth0', 'up');
  ip(...inside, 'route', 'add', 'default', 'via', addressAt(these, hostOctet));
}

export function removeNamespaces(these: SimulatedNetwork, names: readonly string[]): void {
  for (const name of names) remove('netns', 'del', namespaceOf(these, name));
  remove('link', 'del', bridgeOf(these));
}

export function ip(...args: string[]): void {
  const ran = run(args);
  if (ran.status !== 0)
    throw new Failure('denied', 'no-namespaces', `ip ${args.join(' ')}: ${ran.stderr.trim()}`);
  // The test runner finds the devices of a killed run by their group.
  const group = process.env.PILEUS_TEST_LINK_GROUP;
  const device = /^(?:link|tuntap) add (\S+)/.exec(args.join(' '))?.[1];
  if (group !== undefined && device !== undefined) ip('link', 'set', device, 'group', group);
}

/** Succeeds if the object does not exist. */
export function remove(...args: string[]): void {
  const { status, stderr } = run(args);
  if (status === 0 || /No such file|Cannot find device/.test(stderr)) return;
  throw new Failure('denied', 'no-namespaces', `ip ${args.join(' ')}: ${stderr.trim()}`);
}

function run(args: readonly string[]): ToolResult {
  const result = tryToolSync(['ip', ...args]);
  if (result.failure?.facts.reason !== 'ENOENT') return result;
  const message = `The program ip is missing; ${installAdvice('namespaces')}`;
  throw new Failure('missing', 'no-ip', message);
}
