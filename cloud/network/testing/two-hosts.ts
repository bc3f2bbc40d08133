/** A network service on real OVN with two hosts, and guests on them; for tests as root. */

import { join } from 'node:path';
import { systemNet } from '#common';
import type { NetworkSettings } from '#core/schemas/network/settings';
import type { HostPlan } from '../host/backend.ts';
import type { ServerPort } from '../index.ts';
import type { ConnectOptions } from '../networks.ts';
import { type Guest, Lab, sh } from './lab.ts';
import { type Json, openTestNetwork, type TestNetwork } from './test-network.ts';

export interface PluggedGuest {
  readonly port: ServerPort;
  readonly guest: Guest;
}

export const addressOf = (port: ServerPort, at = 0) => port.fixedIps[at]?.address ?? '';

const physicalBridge = (lab: Lab) => `br-${lab.tag}`;

export class TwoHosts {
  readonly lab: Lab;
  readonly world: TestNetwork;
  readonly hosts: readonly [string, string];
  readonly created: Record<string, Json> = {};
  private readonly connection: ConnectOptions;
  private readonly plugged = new Map<string, string>();

  private constructor(
    lab: Lab,
    world: TestNetwork,
    hosts: readonly [string, string],
    connection: ConnectOptions,
  ) {
    this.connection = connection;
    this.lab = lab;
    this.world = world;
    this.hosts = hosts;
  }

  static async open(
    tag: string,
    settings: Partial<NetworkSettings> = {},
    externalOnBoth = false,
    functions: Pick<HostPlan, 'install' | 'kinds'> = {},
  ): Promise<TwoHosts> {
    const lab = new Lab(tag);
    const world = await openTestNetwork('sqlite', { reconcileMs: 1_000, ...settings });
    const hosts = lab.twoHosts();
    const plan = (at: 0 | 1, address: string) => ({
      ...functions,
      folder: join(lab.folder, `h${at}`),
      hostname: hosts[at],
      namespace: hosts[at],
      tag: `${lab.tag}${at}`,
      physical: [{ name: 'physnet1', bridge: physicalBridge(lab) }],
      uplink: { device: `up${at + 1}`, address, prefixLength: 24 },
      ...(at === 0 || externalOnBoth ? { external: () => '172.24.4.1/24' } : {}),
    });
    const opened = new TwoHosts(lab, world, hosts, {
      net: systemNet,
      folder: lab.folder,
      hosts: [plan(0, '10.99.0.1'), plan(1, '10.99.0.2')],
      prepare: async () => undefined,
    });
    try {
      await world.networks.connect(opened.connection);
      return opened;
    } catch (error) {
      await opened.close();
      throw error;
    }
  }

  /** Simulates a restart of the cloud. With a guest plugged in, the daemons keep running. */
  async restart(meanwhile: () => Promise<void>): Promise<void> {
    await this.world.networks.close();
    try {
      await meanwhile();
    } finally {
      await this.world.networks.connect(this.connection);
    }
  }

  id(name: string): string {
    return String(this.created[name]?.id);
  }

  async network(token: string, name: string, ...cidrs: readonly string[]): Promise<void> {
    this.created[name] = await this.world.make(token, 'networks', 'network', { name });
    for (const cidr of cidrs) await this.subnet(token, name, cidr);
  }

  async subnet(token: string, network: string, cidr: string): Promise<void> {
    const six = cidr.includes(':');
    this.created[`${network} ${six ? 'subnet6' : 'subnet'}`] = await this.world.make(
      token,
      'subnets',
      'subnet',
      {
        network_id: this.id(network),
        ip_version: six ? 6 : 4,
        cidr,
        ...(six ? { ipv6_address_mode: 'slaac', ipv6_ra_mode: 'slaac' } : {}),
      },
    );
  }

  async server(
    token: string,
    name: string,
    network: string,
    host: string,
    values: object = {},
  ): Promise<PluggedGuest> {
    const { networks } = this.world;
    const created = await this.world.make(token, 'ports', 'port', {
      network_id: this.id(network),
      ...values,
    });
    const device = { projectId: token.split('/')[0] ?? '', deviceId: `server-${name}` };
    await networks.servers.adopt(String(created.id), device);
    const port = await networks.servers.bind(String(created.id), host);
    const guest = this.lab.guest(name, host, port);
    this.plugged.set(port.id, host);
    await networks.hosts.get(host)?.plug({ ...port, deviceId: device.deviceId });
    await networks.servers.waitUp([port.id], AbortSignal.timeout(240_000));
    return { port, guest };
  }

  async unplugAll(): Promise<void> {
    for (const [portId, host] of this.plugged)
      await this.world.networks.hosts.get(host)?.unplug(portId);
    this.plugged.clear();
  }

  /** Removes the guests, so that the daemons stop too. */
  async close(): Promise<void> {
    try {
      await this.unplugAll();
      await this.world.close();
    } finally {
      sh(`ip link delete ${physicalBridge(this.lab)} || true`);
      this.lab.close();
    }
  }
}
