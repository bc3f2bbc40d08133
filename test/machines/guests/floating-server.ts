/** An idle server behind a router, and probes of its floating IP. */
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { TestMachine } from '../../support/machines/test-machine.ts';
import type { CloudApi } from './cloud-api.ts';
import { createServer, type GuestCloud, TestServer } from './test-server.ts';

export interface RoutedNetwork {
  readonly id: string;
  readonly publicId: string;
  readonly groupId: string;
}

export async function createRoutedNetwork(api: CloudApi): Promise<RoutedNetwork> {
  const path = '/network/v2.0/networks?name=public';
  const publicId =
    (await api.call<{ networks: { id: string }[] }>('GET', path)).networks[0]?.id ?? '';
  const { id = '' } = await api.create('network', { name: 'guests' });
  const subnet = await api.create('subnet', {
    network_id: id,
    ip_version: 4,
    cidr: '192.168.77.0/24',
  });
  const router = await api.create('router', { external_gateway_info: { network_id: publicId } });
  await api.call('PUT', `/network/v2.0/routers/${router.id}/add_router_interface`, {
    subnet_id: subnet.id,
  });
  const { id: groupId = '' } = await api.create('security_group', { name: 'open' });
  await api.create('security_group_rule', { security_group_id: groupId, direction: 'ingress' });
  return { id, publicId, groupId };
}

export class FloatingServer extends TestServer {
  readonly address: string;

  private constructor(cloud: GuestCloud, { id, address }: { id: string; address: string }) {
    super(cloud, id);
    this.address = address;
  }

  static async start(cloud: GuestCloud, network: RoutedNetwork, values: object = {}) {
    const { api } = cloud;
    const port = await api.create('port', {
      network_id: network.id,
      security_groups: [network.groupId],
    });
    const floating = await api.create('floatingip', {
      floating_network_id: network.publicId,
      port_id: port.id,
    });
    const id = await createServer(api, { name: 'small', networks: [{ port: port.id }], ...values });
    const server = new FloatingServer(cloud, { id, address: floating.floating_ip_address ?? '' });
    await server.reaches('ACTIVE');
    await server.answers(cloud.machines.get(await server.host()));
    return server;
  }

  async answers(from: TestMachine): Promise<void> {
    await from.sh(
      `for n in {1..120}; do ping -n -c 1 -W 1 ${this.address} && exit; sleep 0.5; done; exit 1`,
    );
  }

  /** Pings five times a second. The returned function stops it and gives the longest gap in ms. */
  probe(from: TestMachine): () => number {
    const command = [...from.enter, 'ping', '-n', '-D', '-i', '0.2', this.address];
    const ping = spawn('nsenter', command, { stdio: ['ignore', 'pipe', 'ignore'] });
    let [lastMs, gapMs] = [Date.now(), 0];
    createInterface(ping.stdout).on('line', (line) => {
      const atMs = 1_000 * Number(/^\[([\d.]+)\] \d+ bytes from/.exec(line)?.[1]);
      if (atMs > 0) [lastMs, gapMs] = [atMs, Math.max(gapMs, atMs - lastMs)];
    });
    return () => {
      // The next line that ping prints ends it.
      ping.stdout.destroy();
      return Math.round(Math.max(gapMs, Date.now() - lastMs));
    };
  }
}
