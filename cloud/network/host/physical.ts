/**
 * Physical networks, which carry flat and VLAN networks: one Open vSwitch bridge for each on a
 * host. A distributed router has the same MAC on all hosts, so each host replaces it with its own
 * on the wire. Otherwise physical switches would see one MAC on several ports.
 */
import { createHash } from 'node:crypto';
import { type BridgeVeth, ensureBridgeVeth } from './bridge-veths.ts';

export interface PhysicalNetwork {
  /** For example `physnet1`. */
  readonly name: string;
  /** The Linux bridge that a veth pair connects it to. It is created if it is missing. */
  readonly bridge: string;
}

const markOf = (text: string, length: number) =>
  createHash('sha256').update(text).digest('hex').slice(0, length);

/** The part of a `HostSwitch` that this file uses. */
interface Switch {
  readonly options: {
    readonly tag: string;
    readonly namespace?: string | undefined;
    readonly physical?: readonly PhysicalNetwork[];
  };
  configure(...commands: readonly (readonly string[])[]): Promise<string>;
  addBridgeCommand(name: string): string[];
  tool(program: string, ...args: readonly string[]): Promise<string>;
}

const tagOf = (host: Switch) => host.options.tag.slice(0, 9);
const nameOf = (host: Switch, prefix: string, name: string) =>
  `${prefix}${markOf(name, 4)}${tagOf(host)}`;

const wireOf = (host: Switch, name: string, bridge: string): BridgeVeth => ({
  bridge,
  namespace: host.options.namespace,
  outer: nameOf(host, 'po', name),
  device: nameOf(host, 'pi', name),
});

export const physicalBridges = (host: Switch): [string, string][] =>
  (host.options.physical ?? []).map(({ name }) => [name, nameOf(host, 'pp', name)]);

/** Creates the configured bridges and removes all others. Idempotent. */
export async function ensurePhysical(host: Switch): Promise<void> {
  const desired = new Map(physicalBridges(host));
  const pattern = new RegExp(`^pp[0-9a-f]{4}${tagOf(host)}$`);
  const present = (await host.configure(['list-br']))
    .split('\n')
    .filter((one) => pattern.test(one));
  for (const bridge of present)
    if (![...desired.values()].includes(bridge)) await host.configure(['del-br', bridge]);
  for (const { name, bridge: outside } of host.options.physical ?? []) {
    const bridge = nameOf(host, 'pp', name);
    const wire = wireOf(host, name, outside);
    await ensureBridgeVeth(wire);
    const addPort = ['--may-exist', 'add-port', bridge, wire.device];
    await host.configure(host.addBridgeCommand(bridge), addPort);
    await host.tool('ip', 'link', 'set', wire.device, 'up');
  }
}

/** This host's MAC address on each physical network, in ovn-controller's format. */
export const physicalMacs = (host: Switch): string =>
  (host.options.physical ?? [])
    .map(({ name }) => `${name}:${macOf(`${host.options.tag} ${name}`)}`)
    .join(',');

const macOf = (text: string) => `02:${markOf(text, 10).replace(/..(?!$)/g, '$&:')}`;
