/** Connects a member's switch to the others: one mesh for tunnels, and one for `public`. */
import { allowBridged } from '../firewall/forwarding.ts';
import type { HostSwitch, MemberMeshOptions } from '../switch.ts';
import { ensureMesh, removeMesh } from './mesh.ts';
import { announceGateway, ensurePublicGateway } from './public-gateway.ts';

/** Short after a change or a firewall flush, so that the gateway's announcement arrives. */
const checkMs = { min: 2_000, max: 60_000 };

export class MemberMeshes {
  private readonly host: HostSwitch;
  private readonly options: MemberMeshOptions;
  private intervalMs = checkMs.min;
  private checked = { atMs: 0, endpoints: '' };

  constructor(host: HostSwitch, options: MemberMeshOptions) {
    this.host = host;
    this.options = options;
  }

  /** Called every second. `isNew`: the switch may have lost its flows. */
  async check(isNew: boolean): Promise<void> {
    const { host } = this;
    const { publicBridge } = this.options;
    const endpoints = await this.options.endpoints();
    const now = { atMs: host.options.clock.monotonicMs(), endpoints: JSON.stringify(endpoints) };
    const isDue = now.atMs - this.checked.atMs >= this.intervalMs;
    if (!isNew && !isDue && now.endpoints === this.checked.endpoints) return;
    const { bridge, nic } = host.uplink ?? {};
    // A mesh beside the tunnel NIC would form a loop.
    if (bridge !== undefined)
      await (nic === undefined ? ensureMesh(bridge, endpoints) : removeMesh(bridge));
    const gateway = host.configuredAddress;
    if (gateway !== undefined) {
      if (isNew) await ensurePublicGateway(host, publicBridge);
      await ensureMesh(publicBridge, endpoints);
      await allowBridged([publicBridge]);
      await announceGateway(host, gateway);
    }
    this.checked = now;
    this.intervalMs = isNew ? checkMs.min : Math.min(2 * this.intervalMs, checkMs.max);
  }
}
