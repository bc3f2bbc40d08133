/** The RPC client for the network of a host in another process. */

import { messageOf } from '#common';
import type { RpcClient } from '#wire';
import type { TrafficCount } from './flows/external-traffic.ts';
import { type FunctionHost, Reports } from './functions/messages.ts';
import type { HostNetwork, PluggedDevice, PluggedPort } from './host-network.ts';
import {
  PluggedPorts,
  PluggedShape,
  readCall,
  StartedDaemonsShape,
  TrafficCountsShape,
} from './host-shapes.ts';
import type { DesiredHostState, ManagedHost } from './managed-host.ts';

export interface RemoteHostParts {
  readonly hostname: string;
  readonly address: string | undefined;
  readonly asking: RpcClient;
  /** Set for a member: the gateway address of `public`, which it must have. */
  readonly gateway?: (() => Promise<string | undefined>) | undefined;
}

const functionCallMs = 5_000;

export class RemoteHost implements ManagedHost {
  readonly hostname: string;
  readonly address: string | undefined;
  readonly asking: RpcClient;
  private readonly gateway: RemoteHostParts['gateway'];
  private readonly functionCalls: FunctionHost = {
    assign: async (assignment) => void (await this.callBriefly('function-assign', assignment)),
    poll: async (roster) => readCall(Reports, await this.callBriefly('function-poll', roster)),
  };
  private isStarted = false;
  silent: readonly string[] = [];
  /** The last state that was sent. A host that reconnects gets the whole state again. */
  private arranged = '';
  problem: string | undefined;

  constructor({ hostname, address, asking, gateway }: RemoteHostParts) {
    this.gateway = gateway;
    this.hostname = hostname;
    this.address = address;
    this.asking = asking;
  }

  get functions(): FunctionHost | undefined {
    return this.isStarted ? this.functionCalls : undefined;
  }

  private callBriefly(name: string, args: unknown): Promise<unknown> {
    return this.asking.call(name, args, { signal: AbortSignal.timeout(functionCallMs) });
  }

  async ensure(): Promise<readonly string[]> {
    try {
      const gateway = await this.gateway?.();
      const request = gateway === undefined ? {} : { gateway };
      const started = readCall(
        StartedDaemonsShape,
        await this.asking.call('network-ensure', request),
      );
      this.isStarted = true;
      this.problem = undefined;
      return started;
    } catch (error) {
      this.problem = messageOf(error);
      throw error;
    }
  }

  async applyState({ overlays, peers, places, guarded, outside }: DesiredHostState): Promise<void> {
    if (!this.isStarted) return;
    const request = {
      overlays,
      peers,
      guarded,
      outside,
      places: places.map(({ network, port, subnets }) => ({
        network: { id: network.id, mtu: network.mtu },
        port: {
          id: port.id,
          mac_address: port.mac_address,
          device_id: port.device_id,
          fixed_ips: port.fixed_ips,
        },
        subnets: subnets.map(({ id, cidr }) => ({ id, cidr })),
      })),
    };
    const stamp = JSON.stringify(request);
    if (stamp === this.arranged) return;
    await this.asking.call('network-arrange', request);
    this.arranged = stamp;
  }

  async plug(...[port, owner]: Parameters<HostNetwork['plug']>): Promise<PluggedDevice> {
    if (!this.isStarted) await this.ensure();
    const { id, macAddress, mtu, deviceId, kind, nic } = port;
    const request = {
      id,
      macAddress,
      mtu,
      deviceId,
      kind,
      nic,
      ...(owner === undefined ? {} : { owner }),
    };
    return readCall(PluggedShape, await this.asking.call('network-plug', request));
  }

  async unplug(portId: string): Promise<void> {
    if (!this.isStarted) await this.ensure();
    await this.asking.call('network-unplug', { portId });
  }

  async plugged(): Promise<readonly PluggedPort[]> {
    return readCall(PluggedPorts, await this.asking.call('network-plugged', {}));
  }

  async crossings(): Promise<readonly TrafficCount[]> {
    return readCall(TrafficCountsShape, await this.asking.call('network-crossings', {}));
  }

  async readSilent(): Promise<void> {
    this.silent = readCall(StartedDaemonsShape, await this.asking.call('network-silent', {}));
  }

  /** A connected host supervises its own daemons. */
  isAlive(): boolean {
    return true;
  }
}
