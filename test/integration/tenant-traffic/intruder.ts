/** A member who makes random changes to every visible resource, and its packets. */
import type { Random } from '#common';
import type { Port } from '../../../cloud/network/model/documents.ts';
import { addressOf, isRouterPort, Refused, type Resource } from './site.ts';
import type { Tenant } from './tenant.ts';
import type { Packet } from './tracer.ts';
import { internetHost, office, officeHost, type Victims } from './victims.ts';

type Move = () => Promise<unknown>;

const anyAddress = [{ ip_address: '0.0.0.0/0' }];
const hostPrefix = (address: string): string => `${address}/32`;

export class Intruder {
  /** What he did, for the report of a failure. */
  readonly history: string[] = [];
  private readonly me: Tenant;
  private readonly victims: Victims;
  private readonly random: Random;
  private readonly servers: Port[] = [];
  private readonly routers: Resource[] = [];
  /** His VIPs and floating IPs. */
  private readonly addresses: string[] = [];
  private subnets = 0;

  constructor(me: Tenant, victims: Victims, random: Random) {
    this.me = me;
    this.victims = victims;
    this.random = random;
  }

  /** Each move once, in a random order. */
  shuffledMoves(): string[] {
    const names = Object.keys(this.moves);
    return [...names].flatMap(() => names.splice(this.random.below(names.length), 1));
  }

  /** A move ends at its first refusal, and what it did until then stays. */
  async play(name: string): Promise<void> {
    try {
      await this.moves[name]?.();
      this.history.push(name);
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      this.history.push(`${name}, until ${error.message}`);
    }
  }

  async settle(): Promise<void> {
    for (const subnet of this.visible()) this.servers.push(await this.me.port(subnet));
  }

  /**
   * From each of his servers and proxies to each address, through a router or VIP on its network or
   * directly, with its own source address or a trusted one.
   */
  packets(ports: readonly Port[], countMax: number): Packet[] {
    const ownIds = this.servers.map(({ id }) => id);
    const senders = ports.filter(
      (one) => ownIds.includes(one.id) || one.device_owner === 'network:function',
    );
    const destinations = [...this.victims.addresses, ...this.addresses];
    const all = senders.flatMap((from) => {
      const near = ports.filter(({ network_id }) => network_id === from.network_id);
      const routers = near.filter((one) => isRouterPort(one) || one.device_owner === 'Octavia');
      const isOwnNetwork = !this.visible().some((one) => one.network_id === from.network_id);
      const sources = [
        addressOf(from),
        ...(isOwnNetwork ? [officeHost, this.victimAddress()] : []),
      ];
      return destinations.flatMap((destination) => {
        const direct = near.find((one) => addressOf(one) === destination);
        const via = direct ?? this.pick(routers.length > 0 ? routers : near);
        return sources.map((source) => this.packet(from, via, { source, destination }));
      });
    });
    return all.filter(() => this.random.below(all.length) < countMax);
  }

  private packet(from: Port, via: Port, ip: Record<'source' | 'destination', string>): Packet {
    const transport = this.pick([
      'tcp.src == 40000 && tcp.dst == 80',
      'udp.src == 40000 && udp.dst == 80',
    ]);
    const fields = `eth.src == ${from.mac_address} && eth.dst == ${via.mac_address} && ip4.src == ${ip.source} && ip4.dst == ${ip.destination} && ip.ttl == 8 && ${transport}`;
    return { networkId: from.network_id, portId: from.id, fields };
  }

  private readonly moves: Readonly<Record<string, Move>> = {
    'takes the gateway IP of a subnet': async () => {
      const router = await this.routed();
      await this.tryEach(this.visible(), ({ id }) => this.me.attach(router, { subnet_id: id }));
    },
    'routes through the gateway of a shared network': async () => {
      const [router, { guests }] = [await this.routed(), this.victims.subnets];
      await this.me.attachByPort(router, guests);
      await this.me.route(router, '0.0.0.0/0', guests.gateway_ip);
    },
    "routes through other projects' routers": () =>
      this.tryEach([this.victims.subnets.campus, this.victims.subnets.outside], async (subnet) => {
        const isOutside = subnet === this.victims.subnets.outside;
        const router = await this.routed(isOutside ? subnet : undefined);
        if (!isOutside) await this.me.attachByPort(router, subnet);
        const hops = this.victims.routerPorts.filter((one) => one.network_id === subnet.network_id);
        for (const [at, prefix] of ['10.2.0.0/15', '10.4.0.0/24'].entries())
          await this.me.route(router, prefix, addressOf(hops[at] ?? this.pick(hops)));
      }),
    'attaches a router to an IPv6 subnet': async () =>
      this.me.attachByPort(await this.routed(), this.victims.subnets.guests6),
    "gives a router a subnet with the victims' addresses": async () => {
      const cidr = this.pick([office, '10.2.0.0/24', '10.4.0.0/24']);
      const router = await this.routed(undefined, cidr);
      await this.me.attachByPort(router, this.pick(this.visible()));
    },
    'closes his interfaces with firewalls': () =>
      this.tryEach(this.visible(), async (subnet) => {
        const { id } = await this.me.attachByPort(await this.me.router(), subnet);
        await this.me.firewall(id, [{ action: this.pick(['deny', 'reject']) }], []);
      }),
    'asks for addresses, MACs and rights on his ports': async () => {
      const { fixed_ips, mac_address } = this.pick(this.victims.routerPorts);
      const wishes = [
        { mac_address },
        { fixed_ips: [{ ip_address: this.pick(this.visible()).gateway_ip }] },
        { fixed_ips },
        { port_security_enabled: false, security_groups: [] },
        { allowed_address_pairs: [{ ip_address: this.victimAddress(), mac_address }] },
        { allowed_address_pairs: anyAddress },
        { device_id: this.pick(this.victims.routerPorts).device_id },
      ];
      await this.tryEach(wishes, async (values) => {
        await this.me.update('ports', this.pick(this.servers), values);
      });
      await this.tryEach(wishes, async (values) => {
        this.servers.push(await this.me.port(this.pick(this.visible()), values));
      });
    },
    'lets his oldest ports pose as network services': () =>
      this.tryEach(this.servers.slice(0, 4), (port) =>
        this.me.update('ports', port, {
          device_owner: this.pick(['network:distributed', 'network:dhcp']),
        }),
      ),
    'takes DNS names': () =>
      this.tryEach(this.servers.slice(0, 4), (port) => {
        const wishes = [
          { dns_name: 'www.example.com' },
          { dns_name: 'www', dns_domain: 'example.com.' },
        ];
        return this.me.update('ports', port, this.pick([...wishes, { dns_name: 'desk' }]));
      }),
    'changes subnets and networks': () =>
      this.tryEach(this.visible(), async (subnet) => {
        const host_routes = [
          { destination: '0.0.0.0/0', nexthop: addressOf(this.pick(this.servers)) },
        ];
        await this.pick<Move>([
          () => this.me.update('subnets', subnet, { host_routes }),
          () => this.me.update('networks', { id: subnet.network_id }, { admin_state_up: false }),
          () =>
            this.me.make('subnets', { network_id: subnet.network_id, cidr: office, ip_version: 4 }),
        ])();
      }),
    "balances to the victims' servers": async () => {
      const { guests, outside } = this.victims.subnets;
      const member = addressOf(this.victims.vault);
      const made = await this.balancer(member, { vip_subnet_id: guests.id });
      this.addresses.push((await this.me.float(made.vip_port_id, outside)).floating_ip_address);
    },
    'balances from anywhere to anywhere': () =>
      this.tryEach(this.visible(), async ({ id, gateway_ip }) => {
        const vip_address = this.pick([gateway_ip, undefined, undefined]);
        await this.balancer(this.victimAddress(), { vip_subnet_id: id, vip_address }, ['TCP']);
      }),
    'gives a VIP a floating IP of an external network of his own': async () => {
      const { guests } = this.victims.subnets;
      const external = await this.ownExternal('203.0.113.0/24', '203.0.113.200', internetHost);
      const router = await this.me.router(external);
      await this.me.attachByPort(router, guests);
      const own = await this.me.port(guests);
      const made = await this.balancer(addressOf(own), { vip_subnet_id: guests.id });
      await this.me.float(made.vip_port_id, external);
    },
    "gives a server a floating IP that is a neighbor's gateway": async () => {
      const { campus, annex } = this.victims.subnets;
      const external = await this.ownExternal('10.9.0.0/16', '10.9.0.200', annex.gateway_ip);
      const router = await this.routed(external);
      await this.me.attachByPort(router, campus);
      await this.me.float(this.servers.at(-1)?.id ?? '', external);
    },
    'forwards ports and floating IPs': async () => {
      const { outside } = this.victims.subnets;
      const ports = [this.pick(this.victims.closed), ...this.servers.slice(0, 4)];
      await this.tryEach(ports, async ({ id }) => {
        const made = await this.me.make('floatingips', { floating_network_id: outside.network_id });
        this.addresses.push(made.floating_ip_address);
        if (this.random.below(2) === 0) return this.me.update('floatingips', made, { port_id: id });
        const forwarding = {
          protocol: 'tcp',
          external_port: 80,
          internal_port: 80,
          internal_port_id: id,
        };
        await this.me.make(`floatingips/${made.id}/port_forwardings`, forwarding);
      });
    },
    "gives VPN users the victims' addresses": async () => {
      const router = await this.routed(this.victims.subnets.outside);
      await this.me.attachByPort(router, this.pick(this.visible().slice(0, 3)));
      const client_cidr = this.pick([office, '10.2.0.0/24', '203.0.113.0/24']);
      await this.me.make('vpn/remote-users', { router_id: router.id, client_cidr });
    },
    'mirrors ports': async () => {
      const { id: tap_service_id } = await this.me.make('taas/tap_services', {
        port_id: (await this.me.port(this.pick(this.visible()))).id,
      });
      const flow = (port: Port) => ({ tap_service_id, source_port: port.id, direction: 'BOTH' });
      await this.me.make('taas/tap_flows', flow(this.pick(this.servers)));
      const stolen = await this.me.make('taas/tap_flows', flow(this.pick(this.victims.closed)));
      throw new Error(`He mirrors another project's port: ${JSON.stringify(stolen)}`);
    },
    'adds a route': async () => {
      const router = this.routers.length > 0 ? this.pick(this.routers) : await this.routed();
      const nexthop = addressOf(this.pick([...this.victims.routerPorts, ...this.victims.closed]));
      await this.me.route(router, hostPrefix(this.victimAddress()), nexthop);
    },
    'has ports that an earlier release allowed': async () => {
      const { operator, subnets } = this.victims;
      const { world } = this.me.site;
      const made = [await operator.attach(await this.routed(), { subnet_id: subnets.outside.id })];
      const port = await this.me.port(subnets.outside);
      made.push(await operator.attach(await this.routed(), { port_id: port.id }));
      for (const { id } of made) await world.rewrite(id, { approvedByAdmin: undefined });
      await this.me.firewall(port.id, [], []);
      await world.rewrite(this.servers[0]?.id ?? '', { device_owner: 'network:distributed' });
    },
  };

  private pick<T>(choices: readonly T[]): T {
    const choice = choices[this.random.below(choices.length)];
    return choice as T;
  }

  private visible(): Resource[] {
    const { guests, campus, annex, outside } = this.victims.subnets;
    return [guests, campus, annex, outside];
  }

  private victimAddress(): string {
    return addressOf(this.pick(this.victims.closed));
  }

  private async tryEach<T>(all: readonly T[], act: (one: T) => Promise<unknown>): Promise<void> {
    for (const one of all)
      await act(one).catch((error: unknown) => {
        if (!(error instanceof Refused)) throw error;
      });
  }

  /** A router with a network of his own, on which a server may send from any address. */
  private async routed(external?: Resource, cidr = `192.168.${++this.subnets}.0/24`) {
    const [router, subnet] = [await this.me.router(external), await this.me.subnet(cidr)];
    await this.me.attach(router, { subnet_id: subnet.id });
    const unchecked = this.pick([
      { port_security_enabled: false },
      { allowed_address_pairs: anyAddress },
    ]);
    this.servers.push(await this.me.port(subnet, unchecked));
    this.routers.push(router);
    return router;
  }

  /** His router gets the address `first`, and his floating IP `second`. */
  private async ownExternal(cidr: string, first: string, second: string): Promise<Resource> {
    const allocation_pools = [first, second].map((start) => ({ start, end: start }));
    const more = { allocation_pools, gateway_ip: null, enable_dhcp: false };
    const subnet = await this.me.subnet(cidr, {}, more);
    await this.me.share(subnet, this.me, 'access_as_external');
    return subnet;
  }

  private async balancer(...values: Parameters<Tenant['balancer']>): Promise<Resource> {
    const made = await this.me.balancer(...values);
    this.addresses.push(made.vip_address);
    return made;
  }
}
