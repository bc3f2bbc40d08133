/**
 * Announces this host's tunnel address, and detects peers that do not answer.
 *
 * The userspace switch caches a peer's MAC for as long as a tunnel to it is in use. A reinstalled
 * host has a new MAC, and its servers would be unreachable. So each host sends a gratuitous ARP at
 * its start, when its MAC changes, and periodically in case a frame is lost.
 */
import { Type } from 'typebox';
import { Value } from 'typebox/value';
import { run } from './commands.ts';
import type { HostSwitch } from './switch.ts';

const checkEveryMs = 10_000;
/** Longer than the idle timeout of cached flows: a switch learns only from uncached frames. */
const announceMs = 30_000;

const Neighbors = Type.Array(Type.Object({ dst: Type.String(), state: Type.Array(Type.String()) }));

export class TunnelAddress {
  private readonly host: HostSwitch;
  private checkedAtMs = Number.NEGATIVE_INFINITY;
  private announcedAtMs = Number.NEGATIVE_INFINITY;
  private announcedMac = '';
  /** The number of consecutive checks that each peer has not answered. */
  private readonly missedChecks = new Map<string, number>();

  constructor(host: HostSwitch) {
    this.host = host;
  }

  /** Peers that do not answer ARP. One miss does not count, since the host may be starting. */
  get silent(): readonly string[] {
    return [...this.missedChecks].filter(([, misses]) => misses > 1).map(([address]) => address);
  }

  /** Called periodically with the other hosts' addresses. */
  async check(peers: readonly string[]): Promise<void> {
    const { uplink, options } = this.host;
    const nowMs = options.clock.monotonicMs();
    if (uplink === undefined || nowMs - this.checkedAtMs < checkEveryMs) return;
    await this.host.keepNic();
    const isOwnSwitch = this.host.datapath === 'netdev';
    const device = isOwnSwitch ? this.host.names.uplink : uplink.device;
    if (isOwnSwitch) await this.announce(device, uplink.address, nowMs);
    await this.listen(device, peers);
    this.checkedAtMs = nowMs;
  }

  private async announce(bridge: string, address: string, nowMs: number): Promise<void> {
    const known = await this.host.configure(['get', 'Interface', bridge, 'mac_in_use']);
    const mac = known.replaceAll(/[":\s]/g, '');
    if (mac === this.announcedMac && nowMs - this.announcedAtMs < announceMs) return;
    const { folder } = this.host.options;
    const frame = `in_port=LOCAL,packet=${announcement(mac, address)},actions=NORMAL`;
    await run('ovs-ofctl', ['packet-out', `unix:${folder}/${bridge}.mgmt`, frame]);
    this.announcedMac = mac;
    this.announcedAtMs = nowMs;
  }

  /** Reads the kernel's neighbor table, and triggers new ARP requests. */
  private async listen(device: string, peers: readonly string[]): Promise<void> {
    const shown: unknown = JSON.parse(
      (await this.host.tool('ip', '-json', 'neigh', 'show', 'dev', device)) || '[]',
    );
    const failed = new Set(
      (Value.Check(Neighbors, shown) ? shown : [])
        .filter(({ state }) => state.includes('FAILED') || state.includes('INCOMPLETE'))
        .map(({ dst }) => dst),
    );
    for (const address of [...this.missedChecks.keys(), ...peers])
      if (!peers.includes(address) || !failed.has(address)) this.missedChecks.delete(address);
    for (const address of peers) {
      if (failed.has(address))
        this.missedChecks.set(address, (this.missedChecks.get(address) ?? 0) + 1);
      await this.host.tool('ip', 'neigh', 'replace', address, 'dev', device, 'use');
    }
  }
}

/** A gratuitous ARP: a broadcast request for the sender's own address. */
export function announcement(mac: string, address: string): string {
  const own = address.split('.').map((part) => Number(part).toString(16).padStart(2, '0'));
  const ip = own.join('');
  return `ffffffffffff${mac}08060001080006040001${mac}${ip}${'0'.repeat(12)}${ip}`;
}
