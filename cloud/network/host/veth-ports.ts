/** A container's port: a veth pair in the switch's namespace, which outlives its restarts. */
import type { HostSwitch } from './switch.ts';

/** Reverse path filtering without an address keeps the container from this IP stack. */
const script = `
ip link show dev "$1" >/dev/null 2>&1 || ip link add "$1" type veth peer name "$2"
for device in "$1" "$2"; do
  echo 1 >"/proc/sys/net/ipv4/conf/$device/rp_filter"
  [ ! -d "/proc/sys/net/ipv6/conf/$device" ] || echo 1 >"/proc/sys/net/ipv6/conf/$device/disable_ipv6"
done
[ "$3" = system ] || ethtool -K "$2" tx off`;

/** Returns the peer's name. */
export async function ensureVeth(host: HostSwitch, device: string): Promise<string> {
  const peer = device.replace(/^tap/, 'pve');
  await host.tool('sh', '-ec', script, 'veth', device, peer, host.datapath);
  return peer;
}
