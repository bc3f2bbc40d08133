/** The administrator's calls to the cloud on an emulated machine, from the clients' namespace. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { until } from '#common/testing/until';
import type { Machine } from '../../machines/real-kernel/machine.ts';

export interface Site {
  readonly cidr: string;
  readonly networkId: string;
  readonly subnetId: string;
  readonly routerId: string;
}

type Resource = { readonly id: string } & Readonly<Record<string, unknown>>;

const servers = '/compute/v2.1/servers';
const emulated = { timeoutMs: 1_800_000 };

export class MachineApi {
  private readonly machine: Machine;
  private readonly folder: string;
  private env: Record<string, string> = {};

  constructor(machine: Machine, folder: string) {
    this.machine = machine;
    this.folder = folder;
  }

  /** Also creates the flavor `small`, and admits TCP to all servers. */
  async logIn(): Promise<void> {
    const openrc = join(this.folder, 'openrc');
    fs.writeFileSync(openrc, await this.machine.runOk('cat /var/lib/pileus/openrc'));
    const variables = await this.machine.onClient(`. ${openrc}; echo $OS_AUTH_URL $OS_PASSWORD`);
    const [url = '', password] = variables.trim().split(' ');
    this.env = { base: new URL(url).origin, token: '' };
    const admin = { name: 'admin', domain: { id: 'default' } };
    const identity = { methods: ['password'], password: { user: { ...admin, password } } };
    const auth = { identity, scope: { project: admin } };
    const headers = await this.curl('POST', '/identity/v3/auth/tokens', { auth }, '--include');
    this.env.token = /^x-subject-token: (\S+)/im.exec(headers)?.[1] ?? '';
    const flavor = { id: 'small', name: 'small', vcpus: 1, ram: 64, disk: 1 };
    await this.create('/compute/v2.1/flavors', 'flavor', flavor);
    await this.neutron('security-group-rules', 'security_group_rule', {
      security_group_id: await this.idOf('security-groups', 'default'),
      direction: 'ingress',
      protocol: 'tcp',
    });
  }

  async create(path: string, member: string, values: object): Promise<Resource> {
    return (await this.call('POST', path, { [member]: values }))[member];
  }

  async idOf(collection: string, name: string): Promise<string> {
    const listing = await this.call('GET', `/network/v2.0/${collection}?name=${name}`);
    return listing[collection.replace('-', '_')][0].id;
  }

  /** A network behind a router of its own. */
  async site(cidr: string): Promise<Site> {
    const external_gateway_info = { network_id: await this.idOf('networks', 'public') };
    const router = await this.neutron('routers', 'router', { external_gateway_info });
    const { id: network_id } = await this.neutron('networks', 'network', {});
    const subnet = await this.neutron('subnets', 'subnet', { network_id, ip_version: 4, cidr });
    const path = `/network/v2.0/routers/${router.id}/add_router_interface`;
    await this.call('PUT', path, { subnet_id: subnet.id });
    return { cidr, networkId: network_id, subnetId: subnet.id, routerId: router.id };
  }

  /** Joins two sites by IPsec. */
  async connect(...sites: [Site, Site]): Promise<void> {
    const vpn = async (collection: string, member: string, values: object) =>
      await this.neutron(`vpn/${collection}`, member, values);
    const group = async (type: string, endpoint: string) =>
      (await vpn('endpoint-groups', 'endpoint_group', { type, endpoints: [endpoint] })).id;
    const ike = await vpn('ikepolicies', 'ikepolicy', { ike_version: 'v2' });
    const esp = await vpn('ipsecpolicies', 'ipsecpolicy', {});
    const endOf = async (site: Site) => ({
      ...site,
      service: await vpn('vpnservices', 'vpnservice', { router_id: site.routerId }),
    });
    const [one, other] = [await endOf(sites[0]), await endOf(sites[1])];
    for (const [local, peer] of [
      [one, other],
      [other, one],
    ] as const)
      await vpn('ipsec-site-connections', 'ipsec_site_connection', {
        psk: 'a pre-shared key',
        vpnservice_id: local.service.id,
        ikepolicy_id: ike.id,
        ipsecpolicy_id: esp.id,
        local_ep_group_id: await group('subnet', local.subnetId),
        peer_ep_group_id: await group('cidr', peer.cidr),
        peer_address: peer.service.external_v4_ip,
        peer_id: peer.service.external_v4_ip,
      });
  }

  async upload(file: string): Promise<string> {
    const image = { disk_format: 'raw', container_format: 'docker' };
    const { id } = await this.call('POST', '/image/v2/images', image);
    await this.curl('PUT', `/image/v2/images/${id}/file`, `@${file}`);
    return id;
  }

  async container({ networkId }: Site, imageRef: string, command: string) {
    const { id } = await this.create(servers, 'server', {
      name: 'one',
      flavorRef: 'small',
      imageRef,
      networks: [{ uuid: networkId }],
      metadata: { 'container:command': command },
    });
    const { server } = await until(
      () => this.call('GET', `${servers}/${id}`),
      (now) => now.server.status !== 'BUILD',
      emulated,
    );
    expect(server.status, server.fault?.message).toBe('ACTIVE');
    const [first] = Object.values<{ addr: string }[]>(server.addresses).flat();
    return { id, address: first?.addr ?? '' };
  }

  async log(id: string): Promise<string> {
    return (await this.call('POST', `${servers}/${id}/action`, { 'os-getConsoleOutput': {} }))
      .output;
  }

  private neutron(collection: string, member: string, values: object): Promise<Resource> {
    return this.create(`/network/v2.0/${collection}`, member, values);
  }

  private async call(method: string, path: string, body?: object) {
    return JSON.parse(await this.curl(method, path, body));
  }

  /** A text body names a file. Polls are spaced out, because they slow the machine down. */
  private curl(method: string, path: string, body?: object | string, flag = ''): Promise<string> {
    const isFile = typeof body === 'string';
    const type = isFile ? 'octet-stream' : 'json';
    const isPoll = path.startsWith(`${servers}/`);
    return this.machine.onClient(
      `${isPoll ? 'sleep 10;' : ''} curl -sS --fail-with-body ${flag} -X ${method} "$base${path}" \\
        -H "x-auth-token: $token" -H 'content-type: application/${type}' \${body:+--data-binary "$body"}`,
      { env: { ...this.env, body: isFile ? body : (JSON.stringify(body) ?? '') } },
    );
  }
}
