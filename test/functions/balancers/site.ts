/** Two OVN hosts. Members `a` and `b` are on two networks of a router, the client on `a`'s. */

import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { expect } from 'vitest';
import { until } from '#common/testing/until';
import { startBalancers, type TestBalancers } from '../../../cloud/balancer/testing/service.ts';
import { sh } from '../../../cloud/network/testing/lab.ts';
import { alice } from '../../../cloud/network/testing/test-network.ts';
import { TwoHosts } from '../../../cloud/network/testing/two-hosts.ts';
import type { ServiceResponse } from '../../../core/api/testing/service-cloud.ts';
import { run } from '../../support/cloud.ts';

export const addresses = {
  a: '10.1.0.201',
  b: '10.2.0.202',
  c: '10.3.0.203',
  client: '10.1.0.210',
};

export const member = (name: keyof typeof addresses, more = {}) => ({
  name,
  address: addresses[name],
  protocol_port: 80,
  ...more,
});
export const monitor = (type: string, more = {}) => ({
  type,
  delay: 1,
  timeout: 1,
  max_retries: 1,
  max_retries_down: 2,
  ...more,
});
export const pool = (more = {}) => ({
  protocol: 'HTTP',
  lb_algorithm: 'ROUND_ROBIN',
  members: [member('a'), member('b')],
  ...more,
});
export const listener = (protocol: string, protocol_port: number, ofPool = {}, more = {}) => ({
  protocol,
  protocol_port,
  default_pool: pool(ofPool),
  ...more,
});

export class Site {
  readonly hosts: TwoHosts;
  readonly api: TestBalancers;

  private constructor(hosts: TwoHosts, api: TestBalancers) {
    this.hosts = hosts;
    this.api = api;
  }

  static async open(): Promise<Site> {
    const hosts = await TwoHosts.open(`lb${process.pid % 10_000}`, { reconcileMs: 10_000 });
    return new Site(hosts, await startBalancers(hosts.world));
  }

  /** The network of member `c` has no router. */
  async populate(): Promise<void> {
    const { hosts } = this;
    const { world, lab, created } = hosts;
    for (const name of ['one', 'two'])
      sh(
        `cd ${lab.folder}; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name}.test -keyout ${name}.key -out ${name}.crt`,
      );
    created.public =
      (await world.call(alice, 'GET', '/v2.0/networks?name=public')).json.networks?.[0] ?? {};
    const router = await world.make(alice, 'routers', 'router', {
      external_gateway_info: { network_id: hosts.id('public') },
    });
    const { id: security_group_id } = await world.make(alice, 'security-groups', 'security_group', {
      name: 'open',
    });
    for (const ethertype of ['IPv4', 'IPv6'])
      await world.make(alice, 'security-group-rules', 'security_group_rule', {
        security_group_id,
        ethertype,
        direction: 'ingress',
      });
    for (const [at, name] of ['a', 'b', 'c'].entries())
      await hosts.network(alice, name, `10.${at + 1}.0.0/24`);
    await hosts.subnet(alice, 'a', 'fd00:1::/64');
    for (const name of ['a subnet', 'a subnet6', 'b subnet'])
      await world.call(alice, 'PUT', `/v2.0/routers/${router.id}/add_router_interface`, {
        subnet_id: hosts.id(name),
      });
    for (const [name, ip_address] of Object.entries(addresses)) {
      const values = { fixed_ips: [{ ip_address }], security_groups: [security_group_id] };
      const { guest, port } = await hosts.server(
        alice,
        name,
        name === 'client' ? 'a' : name,
        hosts.hosts[name === 'a' ? 1 : 0],
        values,
      );
      const six = port.fixedIps[1]?.address;
      await guest.run(
        `ip link set eth0 mtu 1400; ip address add ${ip_address}/24 dev eth0; ip route add default via ${ip_address.replace(/\d+$/, '1')}`,
      );
      if (six !== undefined) await guest.run(`ip address replace ${six}/64 dev eth0 nodad`);
      const command = this.within(
        name,
        '/usr/bin/python3',
        join(import.meta.dirname, 'member.py'),
        name,
        lab.folder,
      );
      if (name !== 'client') spawn('ip', command, { stdio: 'ignore', detached: true }).unref();
    }
    for (const name of ['a', 'b'] as const)
      await until(
        () => this.curl(addresses[name]),
        (text) => text.startsWith(name),
      );
  }

  /** The arguments of `ip`. The first host, `h1`, is on the external network. */
  within(name: string, ...command: readonly string[]): string[] {
    return ['netns', 'exec', `${this.hosts.lab.tag}${name}`, ...command];
  }

  async run(name: string, ...command: readonly string[]): Promise<string> {
    return (await run('ip', this.within(name, ...command), { cwd: this.hosts.lab.folder })).stdout;
  }

  curl(...args: readonly string[]): Promise<string> {
    return this.run('client', 'curl', '-sg', '-m', '3', ...args);
  }

  /** The members that answer 24 new connections; empty if one fails. */
  async answering(url: string, from = 'client', ...args: readonly string[]): Promise<string> {
    const text = await this.run(
      from,
      'curl',
      '-sgf',
      '-m',
      '2',
      '--fail-early',
      '-H',
      'Connection: close',
      ...args,
      ...Array(24).fill(url),
    );
    const names = text.match(/^\w/gm) ?? [];
    return names.length === 24 ? [...new Set(names)].sort().join('') : '';
  }

  async create(listeners: readonly object[], more = {}): Promise<ServiceResponse['body']> {
    const loadbalancer = { vip_subnet_id: this.hosts.id('a subnet'), listeners, ...more };
    const created = await this.api.ok('POST', 'loadbalancers', { loadbalancer });
    await this.settled(created);
    return created;
  }

  async settled({ id }: { id: string }): Promise<void> {
    const status = () =>
      this.api.ok('GET', `loadbalancers/${id}?fields=provisioning_status,status_reason`);
    await until(async () =>
      expect(await status()).not.toMatchObject({
        provisioning_status: expect.stringMatching(/^PENDING/),
      }),
    );
    expect(await status()).toEqual({ provisioning_status: 'ACTIVE' });
  }

  async float({ vip_port_id: port_id }: { vip_port_id: string }): Promise<string> {
    const floating = await this.hosts.world.make(alice, 'floatingips', 'floatingip', {
      port_id,
      floating_network_id: this.hosts.id('public'),
    });
    return String(floating.floating_ip_address);
  }

  async health({ id }: { id: string }): Promise<string> {
    const members: { operating_status: string }[] = await this.api.ok('GET', `pools/${id}/members`);
    return members.map((one) => one.operating_status).join();
  }

  async clear(): Promise<void> {
    for (const { id } of await this.api.ok('GET', 'loadbalancers'))
      await this.api.ok('DELETE', `loadbalancers/${id}?cascade=true`);
    sh(`rm -f ${this.hosts.lab.folder}/*.sick`);
  }

  async close(): Promise<void> {
    await this.api.close();
    await this.hosts.close();
  }
}
