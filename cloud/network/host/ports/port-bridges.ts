/**
 * A port as a Linux bridge in the machine's own namespace, for what cannot enter the switch's:
 * libvirt's guests, and the interface that leads to a bare-metal node. A veth pair connects the
 * bridge to the switch. The machine's IP stack accepts nothing from it.
 */

import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { basename } from 'node:path';
import { Failure, ifThere } from '#common';
import { ensureBridgeVeth } from '../bridge-veths.ts';
import { run, succeeds } from '../commands.ts';
import { revokeBridged } from '../firewall/forwarding.ts';
import { tapOf } from '../names.ts';

export interface PlugPort {
  readonly id: string;
  readonly macAddress: string;
  readonly mtu: number;
  readonly deviceId: string;
  /** A tap if absent. */
  readonly kind?: 'veth' | 'bridge';
  /** An interface of the host to put into the bridge. */
  readonly nic?: string;
}

const devices = '/sys/class/net';
const prefixOf = (tag: string) => `pg${hash('sha256', tag).slice(0, 5)}`;
const bridgeOf = (tag: string, portId: string) => prefixOf(tag) + portId.slice(0, 8);
const outerOf = (bridge: string) => `ph${bridge.slice(2)}`;
const masterOf = (device: string) =>
  ifThere(() => basename(fs.readlinkSync(`${devices}/${device}/master`)));

/** Returns the bridge's name. The veth's inner end is named like the port's tap. */
export async function ensurePortBridge(
  { tag, namespace }: { readonly tag: string; readonly namespace?: string | undefined },
  { id, mtu, nic }: Pick<PlugPort, 'id' | 'mtu' | 'nic'>,
): Promise<string> {
  const bridge = bridgeOf(tag, id);
  const outer = outerOf(bridge);
  const isNewNic = nic !== undefined && masterOf(nic) !== bridge;
  if (isNewNic) await checkUnused(nic);
  if (!fs.existsSync(`${devices}/${bridge}`))
    await run('ip', ['link', 'add', bridge, 'arp', 'off', 'type', 'bridge', 'ageing_time', '0']);
  closeToHost(bridge);
  if (masterOf(outer) !== bridge)
    await ensureBridgeVeth({ bridge, outer, namespace, device: tapOf(id) });
  closeToHost(outer);
  await run('ip', ['link', 'set', outer, 'mtu', String(mtu)]);
  if (isNewNic) {
    await releaseMembers(bridge);
    closeToHost(nic);
    // The userspace datapath drops coalesced frames.
    await succeeds('ethtool', ['-K', nic, 'gro', 'off']);
    await run('ip', ['link', 'set', 'dev', nic, 'master', bridge, 'up']);
  }
  return bridge;
}

/** Without an address, an interface fails the reverse path check for every source. */
function closeToHost(device: string): void {
  fs.writeFileSync(`/proc/sys/net/ipv4/conf/${device}/rp_filter`, '1');
  ifThere(() => fs.writeFileSync(`/proc/sys/net/ipv6/conf/${device}/disable_ipv6`, '1'));
}

/** A mistyped name must not hand the machine's own network to a tenant. */
async function checkUnused(nic: string): Promise<void> {
  const refuse = (cause: string) =>
    new Failure(
      'invalid',
      'nic-unusable',
      `The interface ${nic} ${cause}. Name a VLAN interface or a NIC that leads only to this machine`,
    );
  const entries = ifThere(() => fs.readdirSync(`${devices}/${nic}`));
  if (entries === undefined) throw refuse('does not exist');
  const upper = entries.find((entry) => /^upper_(?!pg[0-9a-f]{13}$)/.test(entry));
  if (upper !== undefined) throw refuse(`is used by ${upper.slice('upper_'.length)}`);
  if (/ scope (global|host) /.test(await run('ip', ['-o', 'address', 'show', 'dev', nic])))
    throw refuse('has an IP address');
}

async function releaseMembers(bridge: string): Promise<void> {
  for (const member of ifThere(() => fs.readdirSync(`${devices}/${bridge}/brif`)) ?? [])
    if (member !== outerOf(bridge))
      await succeeds('ip', ['link', 'set', 'dev', member, 'down', 'nomaster']);
}

/** Removes the bridge of one port, or those of the whole host. */
export async function removePortBridges(tag: string, portId = ''): Promise<void> {
  for (const bridge of fs
    .readdirSync(devices)
    .filter((name) => name.startsWith(bridgeOf(tag, portId)))) {
    await releaseMembers(bridge);
    await revokeBridged(bridge);
    await run('ip', ['link', 'delete', bridge]);
  }
}
