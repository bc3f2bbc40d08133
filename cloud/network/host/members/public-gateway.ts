/**
 * The anycast gateway of `public`: every member has the gateway address, so no election is needed
 * when one fails.
 *
 *  1. A bridge joins the machine's interface, the external bridge of OVN, and the mesh to the other
 *     members.
 *  2. All machines name the same virtual MAC in ARP, and send from their own.
 *  3. Connection tracking records the MAC from which a connection arrived. Replies to the virtual
 *     MAC return there.
 *  4. A connection that a guest opens leaves through the local machine.
 *  5. After a migration or failover the bridge meets TCP connections that it does not know. It
 *     sends those segments to all members until one replies.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { ensureBridgeVeth } from '../bridge-veths.ts';
import { run } from '../commands.ts';
import type { HostSwitch } from '../switch.ts';
import { announcement } from '../tunnel-address.ts';

const virtualMac = '02:70:69:6c:00:01';
/** OVN allocates its zones upwards from 1. */
const zone = 64_000;
const ports = { machine: 1, mesh: 2, ovn: 3 } as const;

/** `meshBridge` is the Linux bridge that spans the members. Idempotent. */
export async function ensurePublicGateway(host: HostSwitch, meshBridge: string): Promise<void> {
  const { folder, namespace } = host.options;
  const { external } = host.names;
  const named = (prefix: string): string => external.replace('px', prefix);
  const [bridge, machine] = [named('pg'), named('pw')];
  const port = (on: string, name: string, ...columns: string[]): string[][] => [
    ['--may-exist', 'add-port', on, name],
    ['set', 'Interface', name, ...columns],
  ];
  const patchTo = (peer: string): string[] => ['type=patch', `options:peer=${peer}`];
  await ensureBridgeVeth({ bridge: meshBridge, outer: named('pq'), device: 'public', namespace });
  await host.tool('ip', 'link', 'set', 'public', 'arp', 'off', 'up');
  await host.configure(
    ['--may-exist', 'add-br', bridge],
    ['set', 'Bridge', bridge, `datapath_type=${host.datapath}`, 'fail-mode=secure'],
    ...port(bridge, 'public', `ofport_request=${ports.mesh}`),
    ...port(bridge, 'to-ovn', `ofport_request=${ports.ovn}`, ...patchTo('to-gateway')),
    ...port(external, 'to-gateway', ...patchTo('to-ovn')),
  );
  const file = join(folder, 'gateway.flows');
  const [, , mac = ''] = (await run('ip', ['-br', 'link', 'show', 'dev', external])).split(/\s+/);
  fs.writeFileSync(file, flowsOf(mac).join('\n'));
  const target = `unix:${join(folder, `${bridge}.mgmt`)}`;
  await run('ovs-ofctl', ['-O', 'OpenFlow14', '--bundle', 'replace-flows', target, file]);
  // A single machine has its interface in the external bridge.
  if ((await host.configure(['list-ports', external])).split('\n').includes(machine))
    await host.configure(['del-port', external, machine]);
  await host.configure(...port(bridge, machine, `ofport_request=${ports.machine}`));
}

function flowsOf(machineMac: string): string[] {
  const toMachine = `set_field:${machineMac}->eth_dst,output:${ports.machine}`;
  const toAll = `output:${ports.mesh},${toMachine}`;
  const record = (field: string): string =>
    `ct(commit,zone=${zone},exec(move:${field}[]->ct_label[0..47]))`;
  return [
    `priority=40,in_port=${ports.machine},arp,actions=set_field:${virtualMac}->arp_sha,NORMAL`,
    `priority=40,in_port=${ports.mesh},dl_dst=${virtualMac},actions=${toMachine}`,
    `priority=40,in_port=${ports.ovn},dl_dst=${virtualMac},ip,actions=ct(zone=${zone},table=1)`,
    `priority=30,in_port=${ports.ovn},dl_dst=${virtualMac},actions=${toAll}`,
    `priority=20,in_port=${ports.ovn},actions=NORMAL`,
    `priority=20,dl_dst=${machineMac},actions=NORMAL`,
    `priority=10,ip,actions=${record('eth_src')},NORMAL`,
    'priority=0,actions=NORMAL',
    `table=1,priority=30,ct_label=0,tcp,tcp_flags=+ack,actions=${toAll}`,
    `table=1,priority=20,ct_label=0,ip,actions=set_field:${machineMac}->eth_dst,${record('eth_dst')},NORMAL`,
    'table=1,priority=10,actions=move:ct_label[0..47]->eth_dst[],NORMAL',
  ];
}

/** A gratuitous ARP replaces the first machine's MAC in routers that predate the first join. */
export async function announceGateway(host: HostSwitch, address: string): Promise<void> {
  const [ip = ''] = address.split('/');
  const packet = announcement(virtualMac.replaceAll(':', ''), ip);
  const bridge = host.names.external.replace('px', 'pg');
  const frame = `in_port=${ports.machine},packet=${packet},actions=output:${ports.ovn}`;
  await run('ovs-ofctl', ['packet-out', `unix:${host.options.folder}/${bridge}.mgmt`, frame]);
}
