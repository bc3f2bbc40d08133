/** A host's networking as the compute service uses it: plugs, lists and unplugs ports. */
import { hasDevice, run } from './commands.ts';
import { tapOf } from './names.ts';
import type { PlugPort } from './ports/port-bridges.ts';
import { ensurePortBridge, removePortBridges } from './ports/port-bridges.ts';
import type { AttachedPort, HostSwitch } from './switch.ts';
import { ensureVeth } from './veth-ports.ts';

export interface PluggedDevice {
  /** The device that the hypervisor uses: the tap, the peer of a veth, or the bridge. */
  readonly tap: string;
  /** Whether the tap may use a virtio header (offloads); never in the userspace datapath. */
  readonly vnetHeader: boolean;
  readonly mtu: number;
  /** The command prefix that enters the tap's namespace; empty if none is needed. */
  readonly enter: readonly string[];
}

export interface PluggedPort {
  readonly portId: string;
  readonly tap: string;
  readonly deviceId: string;
  /** As the guest sees it, since the port was plugged in. */
  readonly traffic?: {
    readonly incomingBytes: number;
    readonly incomingPackets: number;
    readonly outgoingBytes: number;
    readonly outgoingPackets: number;
  };
}

export type HostNetworkStatus =
  | { readonly state: 'ready' | 'starting' | 'off' }
  | { readonly state: 'missing'; readonly reason: string; readonly advice: string };

export interface HostNetwork {
  readonly name: string;
  status(): HostNetworkStatus;
  /** Starts the daemons. A failure names the remedy. */
  ensure(): Promise<void>;
  plug(
    port: PlugPort,
    owner?: { readonly uid?: number; readonly gid?: number },
  ): Promise<PluggedDevice>;
  unplug(portId: string): Promise<void>;
  plugged(): Promise<readonly PluggedPort[]>;
}

export async function plugPort(
  host: HostSwitch,
  port: PlugPort,
  owner: { readonly uid?: number; readonly gid?: number } = {},
): Promise<PluggedDevice> {
  const tap = tapOf(port.id);
  const { namespace } = host.options;
  await dropOthers(host, port.id, owner.uid);
  const peer = await (port.kind === 'bridge'
    ? ensurePortBridge(host.options, port)
    : port.kind && ensureVeth(host, tap));
  if (peer === undefined && !(await hasDevice(tap, namespace))) {
    const whose = [
      ...(owner.uid === undefined ? [] : ['user', String(owner.uid)]),
      ...(owner.gid === undefined ? [] : ['group', String(owner.gid)]),
    ];
    await host.tool('ip', 'tuntap', 'add', 'dev', tap, 'mode', 'tap', ...whose);
  }
  await host.tool('ip', 'link', 'set', tap, 'mtu', String(port.mtu), 'up');
  await attach(host, tap, port);
  return {
    tap: peer ?? tap,
    vnetHeader: host.datapath === 'system',
    mtu: port.mtu,
    enter: namespace === undefined ? [] : ['nsenter', `--net=/run/netns/${namespace}`, '--'],
  };
}

/** Deletes a tap that belongs to another user, unless a hypervisor has it open. */
async function dropOthers(host: HostSwitch, portId: string, uid: number | undefined) {
  const { namespace } = host.options;
  const known = await run('ip', ['-d', 'link', 'show', 'type', 'tun'], { namespace });
  const [, after = ''] = known.split(`: ${tapOf(portId)}:`);
  const [lines = ''] = after.split(/\n\d+: /);
  if (lines === '' || uid === undefined || lines.includes(` user ${uid} `)) return;
  if (!/[<,]LOWER_UP[,>]/.test(lines)) await unplugPort(host, portId);
}

/** Adds a device to the integration bridge as an OVN port. */
export async function attach(
  host: HostSwitch,
  device: string,
  { id, macAddress, deviceId }: AttachedPort,
): Promise<void> {
  await host.configure(
    ['--may-exist', 'add-port', host.names.integration, device],
    [
      ...[
        'set',
        'Interface',
        device,
        `external_ids:iface-id=${id}`,
        `external_ids:attached-mac="${macAddress}"`,
      ],
      ...[`external_ids:vm-id=${deviceId}`, 'external_ids:iface-status=active'],
    ],
  );
  host.attached.set(device, { id, macAddress, deviceId });
}

export async function detach(host: HostSwitch, device: string): Promise<void> {
  host.attached.delete(device);
  await host.configure(['--if-exists', 'del-port', host.names.integration, device]);
}

export async function unplugPort(host: HostSwitch, portId: string): Promise<void> {
  const tap = tapOf(portId);
  const { namespace } = host.options;
  await removePortBridges(host.options.tag, portId);
  await detach(host, tap);
  if (await hasDevice(tap, namespace)) await run('ip', ['link', 'delete', tap], { namespace });
}

export async function pluggedPorts(host: HostSwitch): Promise<PluggedPort[]> {
  const text = await host.configure([
    '--format=json',
    '--columns=name,external_ids,statistics',
    'list',
    'Interface',
  ]);
  const { data } = JSON.parse(text) as {
    data: [string, ['map', [string, string][]], ['map', [string, number][]]][];
  };
  return data.flatMap(([tap, [, pairs], [, counted]]) => {
    const ids = Object.fromEntries(pairs);
    const portId = ids['iface-id'];
    if (portId === undefined || !tap.startsWith('tap')) return [];
    const counts = Object.fromEntries(counted);
    // What the switch receives is what the guest has sent.
    const traffic = {
      incomingBytes: counts.tx_bytes ?? 0,
      incomingPackets: counts.tx_packets ?? 0,
      outgoingBytes: counts.rx_bytes ?? 0,
      outgoingPackets: counts.rx_packets ?? 0,
    };
    return [{ portId, tap, deviceId: ids['vm-id'] ?? '', traffic }];
  });
}

/** Removes taps that neither the switch nor a hypervisor uses, as a crash can leave them. */
export async function removeStrayTaps(host: HostSwitch): Promise<void> {
  const { namespace } = host.options;
  // The machine's own namespace also has taps of other programs.
  if (namespace === undefined) return;
  const known = new Set((await pluggedPorts(host)).map(({ tap }) => tap));
  const links = await run('ip', ['-br', 'link', 'show'], { namespace });
  for (const [, tap = '', state] of links.matchAll(/^(tap[0-9a-f-]{11})(?:@\S+)?\s+(\S+)/gm))
    if (!known.has(tap) && state !== 'UP') await run('ip', ['link', 'delete', tap], { namespace });
}
