/**
 * Drops router advertisements from guests, with flows in the integration bridge: OVN admits them
 * before any of our ACLs. ovn-controller clears the bridge some time after it starts, so the flows
 * are rewritten often at first, and occasionally afterwards.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import type { Model } from '../../ovn/model.ts';
import { run } from '../commands.ts';
import type { HostSwitch } from '../switch.ts';

const cookie = '0x70696c';
/** There is one check per second. */
const checksAfterStart = 10;
const checksBetween = 30;

export class RouterGuard {
  private readonly host: HostSwitch;
  private desired: readonly string[] | undefined;
  private checks = 0;
  private unsettled = 0;

  constructor(host: HostSwitch) {
    this.host = host;
  }

  /** Replaces the list of MAC addresses that may not send router advertisements. */
  async ensure(macs: readonly string[]): Promise<void> {
    if (this.desired?.join() === macs.join()) return;
    await this.apply(macs);
    this.desired = macs;
  }

  async check(started: boolean): Promise<void> {
    if (started) this.unsettled = checksAfterStart;
    this.checks++;
    const due = this.unsettled > 0 || this.checks % checksBetween === 0;
    if (this.unsettled > 0) this.unsettled--;
    if (due && this.desired !== undefined) await this.apply(this.desired);
  }

  private async apply(macs: readonly string[]): Promise<void> {
    const { folder } = this.host.options;
    const flow = `add cookie=${cookie},table=0,priority=65535,icmp6,icmp_type=134`;
    const lines = macs.map((mac) => `${flow},dl_src=${mac},actions=drop\n`);
    const file = join(folder, 'guard.flows');
    fs.writeFileSync(file, [`delete cookie=${cookie}/-1\n`, ...lines].join(''));
    const bridge = `unix:${join(folder, `${this.host.names.integration}.mgmt`)}`;
    // A bundle is atomic, so the flows are never missing.
    await run('ovs-ofctl', ['-O', 'OpenFlow14', '--bundle', 'add-flows', bridge, file]);
  }
}

/** The MAC addresses of a host's ports that have port security. */
export function guardedMacs(model: Model, hostname: string): string[] {
  const macs = new Set<string>();
  for (const port of model.port.values()) {
    const here = port['binding:host_id'] === hostname || port.nextHost === hostname;
    if (!here || !port.port_security_enabled || port.device_owner.startsWith('network:')) continue;
    macs.add(port.mac_address);
    for (const { mac_address } of port.allowed_address_pairs)
      if (mac_address !== undefined) macs.add(mac_address);
  }
  return [...macs].sort();
}
