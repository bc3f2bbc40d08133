/** Veth pairs from a host's switch into Linux bridges, which lead to other hosts or a NIC. */
import * as fs from 'node:fs';
import { basename } from 'node:path';
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { Failure, ifThere } from '#common';
import { addVethArgs, hasDevice, run, succeeds } from './commands.ts';
import { allowBridged, revokeBridged } from './firewall/forwarding.ts';
import { removeMesh } from './members/mesh.ts';

export interface BridgeVeth {
  /** A Linux bridge of the machine, created if it is missing. */
  readonly bridge: string;
  /** The end in the bridge. `device` is the end in the host's namespace. */
  readonly outer: string;
  readonly device: string;
  readonly namespace: string | undefined;
}

export async function ensureBridgeVeth({
  bridge,
  outer,
  device,
  namespace,
}: BridgeVeth): Promise<void> {
  if (!(await hasDevice(bridge))) await run('ip', ['link', 'add', bridge, 'type', 'bridge']);
  await run('ip', ['link', 'set', bridge, 'up']);
  if (!(await hasDevice(outer))) await run('ip', addVethArgs(outer, device, namespace));
  await succeeds('ethtool', ['-K', outer, 'tx', 'off']);
  await succeeds('ethtool', ['-K', device, 'tx', 'off'], { namespace });
  await run('ip', ['link', 'set', outer, 'master', bridge, 'up']);
  await allowBridged([bridge]);
}

const Shown = Type.Array(
  Type.Object({
    master: Type.Optional(Type.String()),
    addr_info: Type.Array(Type.Object({ scope: Type.String(), local: Type.String() })),
  }),
);

/** Idempotent. Refuses a NIC with an address, which would stop working in the bridge. */
export async function addNic(bridge: string, card: string): Promise<void> {
  if (!(await hasDevice(card)))
    throw new Failure(
      'missing',
      'no-such-card',
      `The NIC ${card} does not exist on this machine: correct network.tunnelNic`,
    );
  const shown: unknown = JSON.parse(await run('ip', ['-json', 'address', 'show', 'dev', card]));
  const [link] = Value.Check(Shown, shown) ? shown : [];
  if (link?.master === bridge) return;
  const own = link?.addr_info.find(({ scope }) => scope === 'global');
  if (own !== undefined)
    throw new Failure(
      'conflict',
      'card-has-address',
      `The NIC ${card} has the address ${own.local}, which would stop working in the tunnel bridge: set network.tunnelNic to an unused NIC or a VLAN interface`,
    );
  await run('ip', ['link', 'set', card, 'master', bridge, 'up']);
}

const devices = '/sys/class/net';

/** The outer ends of all veth pairs from a switch into a tunnel or provider bridge. */
export function listBridgeVeths(): { outer: string; tag: string; bridge: string | undefined }[] {
  return fs.readdirSync(devices).flatMap((outer) => {
    const [, tag] = /^(?:p[lq]-|po[0-9a-f]{4})(.+)/.exec(outer) ?? [];
    if (tag === undefined) return [];
    return {
      outer,
      tag,
      bridge: ifThere(() => basename(fs.readlinkSync(`${devices}/${outer}/master`))),
    };
  });
}

/** Also deletes an empty tunnel bridge. Provider bridges are the operator's and stay. */
export async function deleteBridgeVeths(hostTag: string): Promise<void> {
  for (const { outer, tag, bridge } of listBridgeVeths()) {
    if (tag !== hostTag.slice(0, 9)) continue;
    await succeeds('ip', ['link', 'delete', outer]);
    if (bridge === undefined || listBridgeVeths().some((wire) => wire.bridge === bridge)) continue;
    await revokeBridged(bridge);
    const isOwn = /^p[lq]-/.test(outer);
    if (isOwn) await removeMesh(bridge);
    const ports = ifThere(() => fs.readdirSync(`${devices}/${bridge}/brif`));
    if (isOwn && ports?.length === 0) await succeeds('ip', ['link', 'delete', bridge]);
  }
}
