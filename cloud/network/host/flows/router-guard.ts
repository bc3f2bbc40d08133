/**
 * Drops router advertisements from guests, with flows in the integration bridge: OVN admits them
 * before any of our ACLs.
 */
import type { Model } from '../../ovn/model.ts';
import type { HostSwitch } from '../switch.ts';
import { changeFlows, GuardSchedule } from './guard-flows.ts';

const cookie = '0x70696c';
const checksBetween = 30;

export class RouterGuard {
  private readonly host: HostSwitch;
  private desired: readonly string[] | undefined;
  private readonly schedule = new GuardSchedule(checksBetween, async () => {
    if (this.desired !== undefined) await this.apply(this.desired);
  });

  constructor(host: HostSwitch) {
    this.host = host;
  }

  /** Replaces the list of MAC addresses that may not send router advertisements. */
  async ensure(macs: readonly string[]): Promise<void> {
    if (this.desired?.join() === macs.join()) return;
    await this.apply(macs);
    this.desired = macs;
  }

  check(started: boolean): Promise<void> {
    return this.schedule.check({ started });
  }

  private apply(macs: readonly string[]): Promise<void> {
    const flow = `add cookie=${cookie},table=0,priority=65535,icmp6,icmp_type=134`;
    const lines = macs.map((mac) => `${flow},dl_src=${mac},actions=drop`);
    return changeFlows(this.host, 'guard.flows', [`delete cookie=${cookie}/-1`, ...lines]);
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
