/** Read-only resources: agents, availability zones, IP availability and service providers. */
import type { Caller, Route } from '#core/api';
import { scopeOf } from '../addresses/allocation.ts';
import { parseIp } from '../addresses/ip.ts';
import { actorOf, route } from '../caller.ts';
import type { NetworkCore } from '../core.ts';
import { badRequest, fail } from '../failures.ts';
import type { Subnet } from '../model/document.ts';
import type { Network } from '../model/documents.ts';
import { withFields } from '../model/listing.ts';
import type { View } from '../model/resource.ts';
import { param } from '../model/routes.ts';
import { countClaims } from '../model/store.ts';
import { visibleNetwork } from './subnets.ts';

export function availabilityRoutes(core: NetworkCore): Route<Caller>[] {
  return [
    route.get('/v2.0/agents', {
      policy: 'any-token',
      handle: (request) => {
        // An unauthorized caller gets an empty list, not an error.
        const agents = request.may('get_agent') ? core.agents() : [];
        return { body: { agents: filtered(agents, request.query) } };
      },
    }),
    route.get('/v2.0/agents/:id', {
      policy: 'get_agent',
      handle: (request) => {
        const agent = core.agents().find((one) => one.id === param(request, 'id'));
        if (agent === undefined)
          throw fail(
            'agent-not-found',
            `Agent ${param(request, 'id').slice(0, 64)} could not be found.`,
          );
        return { body: { agent } };
      },
    }),
    route.get('/v2.0/networks/:id/dhcp-agents', {
      policy: 'get_dhcp-agents',
      handle: async (request) => {
        await visibleNetwork(core, core.db, param(request, 'id'), actorOf(request));
        // ovn-controller serves DHCP on each host, so there are no DHCP agents.
        return { body: { agents: [] } };
      },
    }),
    ...(['PUT', 'DELETE'] as const).map((method) =>
      route({
        method,
        path: '/v2.0/agents/:id',
        policy: method === 'PUT' ? 'update_agent' : 'delete_agent',
        handle: () => {
          throw badRequest(
            'Bad agent request: OVN agents cannot be changed here, because they reflect the state of their hosts. Change the host instead.',
          );
        },
      }),
    ),
    route.get('/v2.0/availability_zones', {
      policy: 'any-token',
      handle: () => ({
        body: {
          availability_zones: core.observed.available
            ? ['network', 'router'].map((resource) => ({
                name: 'nova',
                resource,
                state: 'available',
              }))
            : [],
        },
      }),
    }),
    route.get('/v2.0/network-ip-availabilities', {
      policy: 'any-token',
      handle: async (request) => {
        const zones = [];
        const networks = request.may('get_network_ip_availability')
          ? await core.list(core.db, 'network')
          : [];
        const versions = request.query.getAll('ip_version');
        for (const network of networks) {
          const one = await availabilityOf(core, network, versions);
          if (versions.length === 0 || one.subnet_ip_availability.length > 0) zones.push(one);
        }
        return { body: { network_ip_availabilities: filtered(zones, request.query) } };
      },
    }),
    route.get('/v2.0/network-ip-availabilities/:id', {
      policy: 'get_network_ip_availability',
      handle: async (request) => {
        const network = await core.get(core.db, 'network', param(request, 'id'));
        return { body: { network_ip_availability: await availabilityOf(core, network) } };
      },
    }),
    route.get('/v2.0/service-providers', {
      policy: 'any-token',
      handle: () => ({ body: { service_providers: [] } }),
    }),
    // Neutron's API reference uses one name, and its clients the other.
    ...['floatingip_pools', 'floatingip-pools'].map((name) =>
      route.get(`/v2.0/${name}`, {
        policy: 'any-token',
        handle: async (request) => {
          const actor = actorOf(request);
          const external = (await core.list(core.db, 'network')).filter(
            (one) => one['router:external'],
          );
          const pools = [];
          for (const network of external)
            for (const subnet of await core.list(core.db, 'subnet', {
              by: { network_id: network.id },
            }))
              pools.push({
                network_id: network.id,
                network_name: network.name,
                subnet_id: subnet.id,
                subnet_name: subnet.name,
                cidr: subnet.cidr,
                project_id: actor.projectId,
                tenant_id: actor.projectId,
              });
          return { body: { floatingip_pools: pools } };
        },
      }),
    ),
  ];
}

function filtered(views: readonly View[], query: URLSearchParams): View[] {
  const matching = views.filter((view) =>
    [...new Set(query.keys())].every(
      (name) =>
        name === 'fields' ||
        !Object.hasOwn(view, name) ||
        query
          .getAll(name)
          .some((value) => String(view[name]).toLowerCase() === value.toLowerCase()),
    ),
  );
  return matching.map((view) => withFields(view, query));
}

async function availabilityOf(
  core: NetworkCore,
  network: Network,
  versions: readonly string[] = [],
) {
  const all = await core.list(core.db, 'subnet', { by: { network_id: network.id } });
  const subnets = all.filter(
    ({ ip_version }) => versions.length === 0 || versions.includes(String(ip_version)),
  );
  const each: View[] = [];
  let [total, taken] = [0n, 0];
  for (const subnet of subnets) {
    const used = await countClaims(core.db, scopeOf(subnet.id));
    const size = poolSize(subnet);
    total += size;
    taken += used;
    each.push({
      subnet_id: subnet.id,
      subnet_name: subnet.name,
      ip_version: subnet.ip_version,
      cidr: subnet.cidr,
      total_ips: exact(size),
      used_ips: used,
    });
  }
  return {
    network_id: network.id,
    network_name: network.name,
    project_id: network.project_id,
    tenant_id: network.project_id,
    total_ips: exact(total),
    used_ips: taken,
    subnet_ip_availability: each,
  };
}

/** An IPv6 subnet's address count exceeds the precision of a double, but not of JSON. */
const exact = (count: bigint): unknown =>
  count <= BigInt(Number.MAX_SAFE_INTEGER) ? Number(count) : rawJson(String(count));
/** `JSON.rawJSON` is missing from TypeScript's library types. */
const rawJson = (text: string): unknown =>
  Reflect.apply(Reflect.get(JSON, 'rawJSON'), JSON, [text]);

const poolSize = (subnet: Subnet): bigint =>
  subnet.allocation_pools.reduce(
    (sum, { start, end }) => sum + (parseIp(end)?.value ?? 0n) - (parseIp(start)?.value ?? 0n) + 1n,
    0n,
  );
