/**
 * Extends a Linux bridge to the other members with a VXLAN device on the machine's own address. The
 * switch is in a namespace without that address, so this serves both datapaths and needs neither a
 * spare NIC nor IP forwarding (../DESIGN.md).
 */
import { createHash } from 'node:crypto';
import { isIPv6, SocketAddress } from 'node:net';
import { hasDevice, run, succeeds } from '../commands.ts';

export interface MeshEndpoints {
  readonly local: string;
  /** The members on other machines. Those on this machine share the bridge. */
  readonly remote: readonly string[];
  readonly port: number;
}

/** Forwarding entries for this address receive broadcasts and unknown destinations. */
const flooded = '00:00:00:00:00:00';
const mtuMax = 9_216;

const deviceOf = (bridge: string): string => `${bridge}v`;
const tableOf = (bridge: string): string => `table inet pileus_${bridge.replace('-', '_')}`;
const vniOf = (bridge: string): number =>
  createHash('sha256').update(bridge).digest().readUIntBE(0, 3);

/** Bytes that the mesh adds to a frame. */
export const meshOverhead = (address: string): number => (isIPv6(address) ? 70 : 50);

/** The bridge must exist. Idempotent; it also restores firewall rules that were flushed. */
export async function ensureMesh(bridge: string, endpoints: MeshEndpoints): Promise<void> {
  const { local, remote, port } = endpoints;
  const [device, table] = [deviceOf(bridge), tableOf(bridge)];
  await run('nft', [`add ${table}; delete ${table}; ${table} { ${chainsOf(bridge, endpoints)} }`]);
  if ((await hasDevice(device)) && !(await sendsFrom(device, local)))
    await run('ip', ['link', 'delete', device]);
  if (!(await hasDevice(device))) {
    // Otherwise the machine would answer for all of its addresses on the bridge.
    await run('ip', ['link', 'set', bridge, 'arp', 'off']);
    if (remote.length === 0) return;
    await run('ip', [
      ...['link', 'add', device, 'mtu', String(mtuMax), 'master', bridge, 'up', 'type', 'vxlan'],
      ...['id', String(vniOf(bridge)), 'local', local, 'dstport', String(port)],
    ]);
  }
  const entries = await run('bridge', ['fdb', 'show', 'dev', device]);
  const present: string[] = entries.match(new RegExp(`(?<=^${flooded} dst )\\S+`, 'gm')) ?? [];
  const change = (verb: string, address: string): Promise<string> =>
    run('bridge', ['fdb', verb, flooded, 'dev', device, 'dst', address]);
  for (const address of present) if (!remote.includes(address)) await change('delete', address);
  // Learned entries would send frames to a member's former address. They may expire meanwhile.
  for (const [, mac = '', address = ''] of entries.matchAll(/^(\S+) dst (\S+)/gm))
    if (mac !== flooded && !remote.includes(address))
      await succeeds('bridge', ['fdb', 'delete', mac, 'dev', device, 'dst', address]);
  for (const address of remote) if (!present.includes(address)) await change('append', address);
}

/** The device outlives the process, and so a change of the member's address. */
async function sendsFrom(device: string, local: string): Promise<boolean> {
  const [link] = JSON.parse(await run('ip', ['-details', '-json', 'link', 'show', 'dev', device]));
  const { local: ipv4, local6: source = ipv4 } = link.linkinfo.info_data;
  return (
    source ===
    new SocketAddress({ address: local, family: isIPv6(local) ? 'ipv6' : 'ipv4' }).address
  );
}

/** VXLAN has no authentication, so only members may send it, and no masqueraded guest. */
function chainsOf(bridge: string, { local, remote, port }: MeshEndpoints): string {
  const mesh = `udp dport ${port} @th,96,24 ${vniOf(bridge)}`;
  const members = `${isIPv6(local) ? 'ip6' : 'ip'} saddr { ${[local, ...remote].join(', ')} }`;
  // `public-gateway.ts` floods such segments. Only the connection's member may act on them.
  const stray = 'iifname "px-*" ct state { new, invalid } tcp flags & syn == 0 drop';
  const chain = (hook: string, priority: number, ...rules: string[]): string =>
    `chain ${hook} { type filter hook ${hook} priority ${priority}; ${rules.join('; ')}; };`;
  const bridged = `iifname "${bridge}"`;
  return [
    // With br_netfilter, the operator's NAT rules would apply to bridged frames.
    chain('prerouting', -300, `${bridged} notrack`),
    chain(
      'input',
      -10,
      `${bridged} drop`,
      stray,
      `${mesh} iifname != "px-*" ${members} accept`,
      `${mesh} drop`,
    ),
    chain('forward', -10, `${bridged} oifname != "${bridge}" drop`, stray, `${mesh} drop`),
  ].join(' ');
}

/** Does nothing for a bridge without a mesh. */
export async function removeMesh(bridge: string): Promise<void> {
  if (await hasDevice(deviceOf(bridge))) await run('ip', ['link', 'delete', deviceOf(bridge)]);
  await succeeds('nft', [`delete ${tableOf(bridge)}`]);
}
