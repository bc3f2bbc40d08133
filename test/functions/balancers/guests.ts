/** Three real guests on two hosts: web servers `a` and `b`, and a client that relays requests. */

import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '#common/testing/until';
import type { ServiceResponse } from '../../../core/api/testing/service-cloud.ts';
import type { TestCloud } from '../../support/cloud.ts';
import { ProjectClient } from '../../support/project-client.ts';

export const addresses = {
  a: '10.1.0.201',
  b: '10.1.0.202',
  TCP: '10.1.0.210',
  HTTP: '10.1.0.211',
};
export type Destination = keyof typeof addresses;

const relayPort = (to: string): number => 8_000 + Object.keys(addresses).indexOf(to);

const userData = `#!/bin/sh
mkdir -p /run/www/cgi-bin; cd /run/www/cgi-bin
printf '#!/bin/sh\\nsleep 4; echo; echo hostname=$(hostname)\\n' >slow; chmod +x slow
${Object.entries(addresses)
  .map(([to, address]) => `nc -ll -p ${relayPort(to)} -e nc -w 8 ${address} 80 &`)
  .join('\n')}
wait`;

export class Guests {
  subnetId = '';
  private readonly client: ProjectClient;
  private relay = '';

  constructor(cloud: TestCloud) {
    this.client = new ProjectClient(cloud);
  }

  /** Returns the body's first value. */
  async call(...request: Parameters<ProjectClient['call']>): Promise<ServiceResponse['body']> {
    return Object.values(await this.client.call(...request))[0];
  }

  async boot(): Promise<void> {
    const make = (kind: string, values: object) =>
      this.call('POST', `/network/v2.0/${kind.replaceAll('_', '-')}s`, { [kind]: values });
    const [{ id: external }] = await this.call('GET', '/network/v2.0/networks?name=public');
    const router = await make('router', {
      name: 'shop',
      external_gateway_info: { network_id: external },
    });
    const group = await make('security_group', { name: 'open' });
    await make('security_group_rule', { security_group_id: group.id, direction: 'ingress' });
    const subnets = [];
    for (const [name, cidr] of Object.entries({ web: '10.1.0.0/24', clients: '10.2.0.0/24' })) {
      const subnet = await make('subnet', {
        name,
        cidr,
        ip_version: 4,
        network_id: (await make('network', { name })).id,
      });
      await this.call('PUT', `/network/v2.0/routers/${router.id}/add_router_interface`, {
        subnet_id: subnet.id,
      });
      subnets.push(subnet);
    }
    this.subnetId = subnets[0].id;
    const [image] = await until(
      () => this.call('GET', '/image/v2/images?name=pileus-guest&status=active'),
      (all) => all.length > 0,
      { timeoutMs: 600_000 },
    );
    for (const [name, ip_address] of Object.entries({
      a: addresses.a,
      b: addresses.b,
      client: '10.2.0.200',
    })) {
      const { network_id } = subnets[Number(name === 'client')];
      const { id: port } = await make('port', {
        network_id,
        fixed_ips: [{ ip_address }],
        security_groups: [group.id],
      });
      const server = {
        name,
        imageRef: image.id,
        flavorRef: '1',
        networks: [{ port }],
        user_data: btoa(userData),
      };
      await this.call('POST', '/compute/v2.1/servers', { server });
      if (name === 'client')
        this.relay = (
          await make('floatingip', { floating_network_id: external, port_id: port })
        ).floating_ip_address;
    }
    for (const name of ['a', 'b'] as const)
      await until(
        () => this.get(name, '/cgi-bin/slow'),
        (answer) => answer === name,
      );
  }

  /** The name of the server that answers one new connection from the client; empty if none does. */
  get(to: Destination, path = '/'): Promise<string> {
    return new Promise((resolve) => {
      let text = '';
      const socket = connect({ host: this.relay, port: relayPort(to), timeout: 8_000 });
      socket.on('timeout', () => socket.destroy());
      for (const end of ['error', 'close']) socket.on(end, () => resolve(''));
      socket.on('data', (chunk) => {
        text += chunk;
        const [, name] = /hostname=(\w)/.exec(text) ?? [];
        if (name !== undefined) resolve(name);
      });
      socket.write(`GET ${path} HTTP/1.0\r\n\r\n`);
    });
  }

  /** Opens connections in turn during `work`, without waiting for lost packets. Relative times. */
  async traffic(
    to: Destination,
    work: (seen: readonly Attempt[]) => Promise<unknown>,
  ): Promise<Attempt[]> {
    const [seen, startMs] = [[] as Attempt[], performance.now()];
    const pending: Promise<unknown>[] = [];
    let isDone = false;
    const load = async (): Promise<void> => {
      while (!isDone) {
        const sentMs = Math.round(performance.now() - startMs);
        const attempt = this.get(to).then((name) =>
          seen.push({ name, sentMs, answeredMs: Math.round(performance.now() - startMs) }),
        );
        pending.push(attempt);
        await Promise.all([
          sleep(40),
          Promise.race([attempt, sleep(seen.some(({ name }) => name) ? 1_000 : 150)]),
        ]);
      }
    };
    await Promise.all([load(), work(seen).finally(() => (isDone = true))]);
    await Promise.all(pending);
    return seen;
  }
}

export interface Attempt {
  readonly name: string;
  readonly sentMs: number;
  readonly answeredMs: number;
}
