/** The network and load balancer APIs on OVN's central daemons, without hosts or guests. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { silentLogger, systemClock, systemNet } from '#common';
import { until } from '#common/testing/until';
import { startBalancers, type TestBalancers } from '../../../cloud/balancer/testing/service.ts';
import { run } from '../../../cloud/network/host/commands.ts';
import type { Port } from '../../../cloud/network/model/documents.ts';
import { OvsdbClient } from '../../../cloud/network/ovsdb/client.ts';
import { mapOf } from '../../../cloud/network/ovsdb/values.ts';
import {
  admin,
  openTestNetwork,
  type TestNetwork,
} from '../../../cloud/network/testing/test-network.ts';
import type { ServiceResponse } from '../../../core/api/testing/service-cloud.ts';
import { Tracer } from './tracer.ts';

export type Resource = ServiceResponse['body'];

/** The API answered 4xx or 501. */
export class Refused extends Error {}

/** The router outside the cloud, on each physical network. */
export const outsideMac = '02:00:00:00:00:01';

export const isRouterPort = ({ device_owner }: Port): boolean =>
  device_owner.startsWith('network:router');

export const addressOf = ({ fixed_ips }: Port, version: 4 | 6 = 4): string =>
  fixed_ips.find(({ ip_address }) => ip_address.includes(':') === (version === 6))?.ip_address ??
  '';

export class Site {
  readonly world: TestNetwork;
  private readonly balancers: TestBalancers;
  private readonly folder = fs.mkdtempSync(join(tmpdir(), 'ptt-'));
  private readonly north = this.follow('ovn.sock', 'OVN_Northbound', {
    NB_Global: ['nb_cfg', 'sb_cfg'],
    Logical_Switch: ['external_ids'],
  });
  private readonly south = this.follow('south.sock', 'OVN_Southbound', {
    Port_Binding: ['logical_port', 'datapath', 'options'],
    DNS: ['records', 'external_ids', 'datapaths'],
  });
  private markerId = '';
  private marks = 0;

  private constructor(world: TestNetwork, balancers: TestBalancers) {
    this.world = world;
    this.balancers = balancers;
  }

  static async open(): Promise<Site> {
    const world = await openTestNetwork();
    return new Site(world, await startBalancers(world));
  }

  /** OVN translates addresses only at a gateway that has a chassis. */
  async connect(): Promise<void> {
    this.markerId = (await this.make(admin, 'networks', {})).id;
    const connection = { net: systemNet, folder: this.folder, hosts: [] };
    await this.world.networks.connect({ ...connection, prepare: async () => undefined });
    await until(() => this.world.networks.status().state === 'ready');
    await run('ovn-sbctl', [
      `--db=unix:${this.socket('south.sock')}`,
      ...['chassis-add', 'host', 'geneve', '127.0.0.1', '--', 'set', 'Chassis', 'host'],
      'other_config:ovn-bridge-mappings="public:px,physnet1:p1"',
      'other_config:ct-no-masked-label=true',
    ]);
    await until(() => this.north.synced && this.south.synced);
  }

  async call(token: string, method: string, path: string, body?: object): Promise<Resource> {
    const { status, json } = path.startsWith('loadbalancers')
      ? await this.balancers
          .call(token, method, path, body)
          .then((one) => ({ ...one, json: one.body }))
      : await this.world.call(token, method, `/v2.0/${path}`, body);
    if (status < 300) return json;
    const why = `${method} ${path} ${JSON.stringify(body)}: ${status} ${JSON.stringify(json)}`;
    throw status < 500 || status === 501 ? new Refused(why) : new Error(why);
  }

  async make(token: string, path: string, values: object): Promise<Resource> {
    const member = memberOf(path);
    return (await this.call(token, 'POST', path, { [member]: values }))[member];
  }

  async update(token: string, path: string, id: string, values: object): Promise<void> {
    await this.call(token, 'PUT', `${path}/${id}`, { [memberOf(path)]: values });
  }

  async ports(): Promise<Port[]> {
    return (await this.call(admin, 'GET', 'ports')).ports;
  }

  /** The address for which OVN answers a port's DNS query. `ovn-trace` does not look it up. */
  resolve({ id }: Port, name: string): string | undefined {
    const datapath = JSON.stringify(this.bindingOf(id)?.datapath);
    return [...this.south.rows('DNS').values()]
      .filter(({ datapaths }) => JSON.stringify(datapaths).includes(datapath))
      .map(({ records }) => mapOf(records)[name])[0];
  }

  /** The router ports that send advertisements. `ovn-trace` 23.03 aborts on a solicitation. */
  advertisers(): string[] {
    return [...this.south.rows('Port_Binding').values()]
      .filter(({ options }) => mapOf(options).ipv6_ra_send_periodic === 'true')
      .map(({ logical_port }) => String(logical_port));
  }

  /** Runs `work` once ovn-northd has compiled every change so far. */
  async traced<T>(work: (tracer: Tracer) => Promise<T>): Promise<T> {
    await this.settle();
    await this.bindNeighbors();
    const tracer = await Tracer.open(this.folder, this.socket('south.sock'));
    try {
      return await work(tracer);
    } finally {
      await tracer.close();
    }
  }

  async close(): Promise<void> {
    this.north.close();
    this.south.close();
    await this.balancers.close();
    await this.world.close();
    fs.rmSync(this.folder, { recursive: true });
  }

  /** The reconciler applies a whole model at once, so a renamed network marks its progress. */
  private async settle(): Promise<void> {
    const name = `mark ${++this.marks}`;
    await this.update(admin, 'networks', this.markerId, { name });
    await until(() => {
      const [global] = this.north.rows('NB_Global').values();
      const switches = [...this.north.rows('Logical_Switch').values()];
      const isWritten = switches.some((one) => mapOf(one.external_ids)['pileus:name'] === name);
      return isWritten && global?.sb_cfg === global?.nb_cfg;
    });
  }

  /**
   * Gives each router the MAC bindings that it learns from the rightful holder of each address.
   * Whether anyone else would answer is traced separately.
   */
  private async bindNeighbors(): Promise<void> {
    const all = await this.ports();
    const { floatingips, subnets } = {
      ...(await this.call(admin, 'GET', 'floatingips')),
      ...(await this.call(admin, 'GET', 'subnets')),
    };
    const routers = all.filter((port) => this.bindingOf(`lrp-${port.id}`) !== undefined);
    const rows = routers.flatMap(({ id, network_id }) => {
      const macs = new Map<string, string>();
      for (const subnet of subnets)
        if (subnet.network_id === network_id && subnet.gateway_ip !== null)
          macs.set(subnet.gateway_ip, outsideMac);
      for (const other of routers.filter((one) => one.network_id === network_id)) {
        for (const { ip_address } of other.fixed_ips) macs.set(ip_address, other.mac_address);
        for (const { router_id, floating_network_id, floating_ip_address } of floatingips)
          if (router_id === other.device_id && floating_network_id === network_id)
            macs.set(floating_ip_address, other.mac_address);
      }
      const { logical_port, datapath } = this.bindingOf(`lrp-${id}`) ?? {};
      return [...macs].map(([ip, mac]) => ({ logical_port, datapath, ip, mac }));
    });
    await this.south.transact([
      { op: 'delete', table: 'MAC_Binding', where: [] },
      ...rows.map((row) => ({ op: 'insert', table: 'MAC_Binding', row })),
    ]);
  }

  private bindingOf(name: string) {
    return [...this.south.rows('Port_Binding').values()].find((one) => one.logical_port === name);
  }

  private socket(name: string): string {
    return join(this.folder, 'c', name);
  }

  private follow(socket: string, database: string, tables: Record<string, string[]>): OvsdbClient {
    const parts = { net: systemNet, clock: systemClock, log: silentLogger };
    const path = this.socket(socket);
    return new OvsdbClient({ ...parts, path, database, tables, changed: () => undefined });
  }
}

const memberOf = (path: string): string =>
  path.replace(/.*\//, '').replaceAll('-', '_').replace(/ies$/, 'y').replace(/s$/, '');
