/**
 * Drops router advertisements from guests, with flows in the integration bridge: OVN admits them
 * before any of our ACLs.
 */
import { KeyedLocks } from '#common';
import type { Model } from '../../ovn/model.ts';
import type { HostSwitch } from '../switch.ts';
import { changeFlows, type Guard } from './guard-flows.ts';

const cookie = '0x70696c';

export class RouterGuard implements Guard {
  readonly checksBetween = 30;
  private readonly host: HostSwitch;
  private readonly locks = new KeyedLocks();
  private desired: readonly string[] | undefined;
  private applied: string | undefined;

  constructor(host: HostSwitch) {
    this.host = host;
  }

  get isUrgent(): boolean {
    return this.desired?.join() !== this.applied;
  }

  /** Replaces the list of MAC addresses that may not send router advertisements. */
  async ensure(macs: readonly string[]): Promise<void> {
    this.desired = macs;
    if (this.isUrgent) await this.apply();
  }

  /** Calls run in order, so that an older list cannot replace a newer one. */
  apply(): Promise<void> {
    return this.locks.within(cookie, async () => {
      const macs = this.desired;
      if (macs === undefined) return;
      const flow = `add cookie=${cookie},table=0,priority=65535,icmp6,icmp_type=134`;
      const lines = macs.map((mac) => `${flow},dl_src=${mac},actions=drop`);
      await changeFlows(this.host, 'guard.flows', [`delete cookie=${cookie}/-1`, ...lines]);
      this.applied = macs.join();
    });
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
