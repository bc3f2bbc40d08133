/** Subnets: a network's address ranges and DHCP settings. */

import { releaseIp, usesSlaac } from '../addresses/allocation.ts';
import { cidrOf, contains, overlaps, parseIp, renderIp, versionOf } from '../addresses/ip.ts';
import { checkPools, defaultPools } from '../addresses/pools.ts';
import { allocatePrefix } from '../addresses/subnet-pools.ts';
import type { Actor } from '../caller.ts';
import type { Db, NetworkCore, Tx } from '../core.ts';
import { fail, invalid } from '../failures.ts';
import { functionOwner } from '../functions/interface.ts';
import {
  createOnly,
  type Input,
  mutable,
  optionalField,
  readOnly,
  required,
  standardFields,
} from '../model/attributes.ts';
import type { Subnet } from '../model/document.ts';
import type { Network } from '../model/documents.ts';
import { notFound } from '../model/not-found.ts';
import {
  cidr,
  flag,
  hostRoute,
  integerIn,
  ip,
  listOf,
  name,
  oneOf,
  orNull,
  record,
  text,
  toNumber,
  uuid,
} from '../model/readers.ts';
import {
  type Resource,
  standardNames,
  type TargetOf,
  type View,
  type WriteContext,
} from '../model/resource.ts';
import { mayUse, sharedWith } from '../model/sharing.ts';
import { plainView } from '../model/views.ts';
import { removePort } from './ports/remove-port.ts';
import { ensureServicePort } from './ports/service-port.ts';

const modes = orNull(oneOf(['dhcpv6-stateful', 'dhcpv6-stateless', 'slaac']));
const poolReader = record({
  start: { read: ip, required: true },
  end: { read: ip, required: true },
});

const attributes = {
  ...standardFields(name),
  network_id: required(uuid),
  ip_version: required(oneOf([4, 6], toNumber)),
  // The prefix and its pool are immutable, because access to the pool is checked at creation.
  cidr: optionalField(orNull(cidr), { put: false }),
  subnetpool_id: optionalField(orNull(text(36)), { put: false }),
  use_default_subnetpool: optionalField(flag, { put: false, hidden: true, filter: false }),
  prefixlen: optionalField(integerIn(0, 128), { put: false, hidden: true, filter: false }),
  gateway_ip: optionalField(orNull(ip), { put: true }),
  allocation_pools: optionalField(listOf(poolReader, 64), {
    put: true,
    filter: false,
    sort: false,
  }),
  dns_nameservers: mutable(listOf(ip, 5), [], { filter: false, sort: false }),
  host_routes: mutable(listOf(hostRoute, 20), [], { filter: false, sort: false }),
  enable_dhcp: mutable(flag, true),
  ipv6_ra_mode: createOnly(modes, null),
  ipv6_address_mode: createOnly(modes, null),
  service_types: mutable(listOf(text(255), 16), [], { filter: false, sort: false }),
  dns_publish_fixed_ip: mutable(flag, false),
  segment_id: mutable(orNull(uuid), null),
  shared: readOnly({ sort: false }),
};

export function subnets(core: NetworkCore): Resource<'subnet'> {
  return {
    ...standardNames('subnet', '/v2.0/subnets'),
    attributes,
    indexed: { network_id: 'network_id', name: 'name', subnetpool_id: 'subnetpool_id' },
    views: (db, documents, actor) => subnetViews(core, db, documents, actor),
    targets: async (db, documents, actor) => {
      // A caller who cannot see the network must not learn that it exists.
      for (const { id, network_id } of documents)
        if (id === undefined) await visibleNetwork(core, db, String(network_id), actor);
      return await networkTargets(core, db, documents, actor);
    },
    alsoVisible: async (db, actor) => {
      const shared = await sharedWith(core, db, 'network', actor.projectId);
      const ids = [...shared].filter(([, how]) => how.has('access_as_shared')).map(([id]) => id);
      const own =
        actor.projectId === undefined
          ? []
          : await core.list(db, 'network', { projectId: actor.projectId });
      return [{ by: { network_id: [...ids, ...own.map(({ id }) => id)] } }];
    },
    create: (tx, values, change) => createSubnet(core, tx, values, change),
    update: (tx, before, values) => updateSubnet(core, tx, before, values),
    remove: (tx, subnet) => removeSubnet(core, tx, subnet),
    // Serialized, so that concurrent creations cannot get overlapping prefixes.
    lock: () => 'network subnets',
  };
}

async function subnetViews(
  core: NetworkCore,
  db: Db,
  documents: readonly Subnet[],
  actor: Actor,
): Promise<View[]> {
  const shared = await sharedWith(core, db, 'network', actor.projectId);
  return documents.map((subnet) => ({
    ...plainView(attributes, subnet),
    shared: shared.get(subnet.network_id)?.has('access_as_shared') === true,
  }));
}

export async function networkTargets(
  core: NetworkCore,
  db: Db,
  documents: readonly TargetOf<'subnet' | 'port'>[],
  actor: Actor,
): Promise<View[]> {
  const ids = documents.map((one) => String(one.network_id));
  const byId = await core.byId(db, 'network', ids);
  const shared = await sharedWith(core, db, 'network', actor.projectId);
  return documents.map((one) => ({
    'network:project_id': byId.get(String(one.network_id))?.project_id,
    shared: shared.get(String(one.network_id))?.has('access_as_shared') === true,
  }));
}

export async function visibleNetwork(
  core: NetworkCore,
  db: Db,
  id: string,
  actor: Actor,
): Promise<Network> {
  const network = await core.find(db, 'network', id);
  if (network === undefined || !(await mayUse(core, db, network, 'network', actor)))
    throw notFound('network', id);
  return network;
}

async function createSubnet(
  core: NetworkCore,
  tx: Tx,
  values: Input,
  { actor }: WriteContext,
): Promise<Subnet> {
  const {
    prefixlen,
    use_default_subnetpool: byDefault,
    ...rest
  } = values as Input & Partial<Subnet> & { prefixlen?: number; use_default_subnetpool?: boolean };
  const input = rest as Partial<Subnet> & Input;
  const id = core.newId();
  const network = await visibleNetwork(core, tx, String(input.network_id), actor);
  const version = input.ip_version === 6 ? 6 : 4;
  const fromPool = input.cidr == null || input.subnetpool_id != null || byDefault === true;
  const taken = fromPool
    ? await allocatePrefix(core, tx, {
        version,
        actor,
        poolId: input.subnetpool_id ?? undefined,
        byDefault: byDefault === true,
        cidr: input.cidr ?? undefined,
        prefixLength: prefixlen,
      })
    : { cidr: String(input.cidr), poolId: null };
  if (versionOf(taken.cidr) !== version)
    throw fail(
      'bad-request',
      `Bad subnets request: Provided ip_version '${version}' does not match the requested cidr.`,
    );
  await checkFree(core, tx, network, taken.cidr);
  await checkAffinity(core, tx, network, version, taken.poolId);
  const gateway = gatewayOf(input, taken.cidr);
  checkModes(input, version, taken.cidr);
  const subnet: Subnet = {
    ...(input as Subnet),
    id,
    cidr: taken.cidr,
    subnetpool_id: taken.poolId,
    gateway_ip: gateway,
    allocation_pools: input.allocation_pools ?? defaultPools(taken.cidr, gateway),
    project_id: String(input.project_id),
  };
  checkShape(subnet);
  const created = await core.insert(tx, 'subnet', subnet);
  await core.count(tx, 'subnet', created);
  await core.touch(tx, 'network', network.id);
  await ensureServicePort(core, tx, network, created);
  return created;
}

/** A network's subnets of one IP version share a pool or an address scope, or have no pool. */
async function checkAffinity(
  core: NetworkCore,
  tx: Tx,
  network: Network,
  version: 4 | 6,
  poolId: string | null,
): Promise<void> {
  const scopeOf = async (id: string | null) =>
    id === null ? null : (await core.get(tx, 'subnetpool', id)).address_scope_id;
  for (const other of await core.list(tx, 'subnet', { by: { network_id: network.id } })) {
    if (other.ip_version !== version || other.subnetpool_id === poolId) continue;
    const scope = await scopeOf(poolId);
    if (scope === null || scope !== (await scopeOf(other.subnetpool_id)))
      throw fail(
        'network-subnet-pool-affinity-error',
        'Subnets hosted on the same network must be allocated from the same subnet pool.',
      );
  }
}

async function checkFree(core: NetworkCore, tx: Tx, network: Network, spec: string): Promise<void> {
  const others = await core.list(tx, 'subnet', { by: { network_id: network.id } });
  const other = others.find((one) => overlaps(cidrOf(one.cidr), cidrOf(spec)));
  if (other !== undefined)
    throw invalid(
      `Requested subnet with cidr: ${spec} for network: ${network.id} overlaps with another subnet.`,
      { problem: 'subnet-overlaps', field: 'cidr' },
    );
}

function gatewayOf(input: Partial<Subnet>, text: string): string | null {
  if (input.gateway_ip !== undefined) return input.gateway_ip;
  const prefix = cidrOf(text);
  const first =
    prefix.version === 6 && prefix.prefixLength >= 127 ? prefix.first : prefix.first + 1n;
  if (prefix.version === 4 && prefix.prefixLength === 32) return null;
  return renderIp(prefix.version, first);
}

function checkModes(input: Partial<Subnet>, version: 4 | 6, text: string): void {
  const { ipv6_ra_mode: ra = null, ipv6_address_mode: mode = null } = input;
  if (ra === null && mode === null) return;
  if (version === 4)
    throw invalid('ipv6_ra_mode and ipv6_address_mode are not valid when ip_version is 4.');
  if (input.enable_dhcp === false)
    throw fail(
      'bad-request',
      'Bad subnets request: ipv6_ra_mode or ipv6_address_mode cannot be set when enable_dhcp is set to False.',
    );
  if (ra !== null && mode !== null && ra !== mode)
    throw invalid(
      `ipv6_ra_mode set to '${ra}' with ipv6_address_mode set to '${mode}' is not valid. If both attributes are set, they must be the same value`,
    );
  const own = [ra, mode].some((one) => one === 'slaac' || one === 'dhcpv6-stateless');
  if (own && cidrOf(text).prefixLength !== 64)
    throw invalid(
      `Invalid CIDR ${text} for IPv6 address mode. OpenStack uses the EUI-64 address format, which requires the prefix to be /64`,
    );
}

function checkShape(subnet: Subnet): void {
  const prefix = cidrOf(subnet.cidr);
  if (subnet.enable_dhcp && prefix.version === 4 && prefix.prefixLength > 30)
    throw invalid('Subnet with CIDR prefix length of 31 or 32 cannot enable DHCP: use --no-dhcp.', {
      problem: 'subnet-too-small',
      field: 'cidr',
    });
  if (prefix.first >> 28n === 0xen && prefix.version === 4)
    throw invalid(`Multicast IP subnet is not supported if enable_dhcp is True.`, {
      problem: 'value-invalid',
      field: 'cidr',
    });
  if (subnet.gateway_ip !== null) {
    const gateway = parseIp(subnet.gateway_ip);
    if (gateway === undefined || gateway.version !== prefix.version)
      throw invalid(
        `gateway_ip '${subnet.gateway_ip}' does not match the ip_version '${subnet.ip_version}'`,
      );
    const edge =
      prefix.version === 4 &&
      prefix.prefixLength < 31 &&
      (gateway.value === prefix.first || gateway.value === prefix.last);
    if (edge && contains(prefix, gateway)) throw invalid('Gateway is not valid on subnet');
  }
  for (const server of subnet.dns_nameservers)
    if (versionOf(server) !== prefix.version && prefix.version === 4)
      throw invalid(
        `dns_nameserver '${server}' does not match the ip_version '${subnet.ip_version}'`,
      );
  for (const { destination, nexthop } of subnet.host_routes)
    if (versionOf(destination) !== prefix.version || versionOf(nexthop) !== prefix.version)
      throw invalid(
        `host_routes '${destination}' do not match the ip_version '${subnet.ip_version}'`,
      );
  checkPools(subnet);
}

async function updateSubnet(
  core: NetworkCore,
  tx: Tx,
  before: Subnet,
  values: Input,
): Promise<Subnet> {
  const input = values as Partial<Subnet>;
  const updated: Subnet = { ...before, ...input };
  checkShape(updated);
  if (input.gateway_ip !== undefined && input.gateway_ip !== before.gateway_ip) {
    const ports = await core.list(tx, 'port', { by: { subnet_id: before.id } });
    const holder = ports.find(
      (port) =>
        port.device_owner.startsWith('network:router_interface') &&
        port.fixed_ips.some((fixed) => fixed.ip_address === before.gateway_ip),
    );
    if (holder !== undefined)
      throw fail(
        'gateway-ip-in-use',
        `Current gateway ip ${before.gateway_ip} already in use by port ${holder.id}. Unable to update.`,
      );
  }
  const after = await core.update(tx, 'subnet', before, input);
  await core.touch(tx, 'network', before.network_id);
  const network = await core.get(tx, 'network', before.network_id);
  await ensureServicePort(core, tx, network, after);
  return after;
}

/** SLAAC addresses are removed with the subnet; any other allocated address prevents it. */
async function removeSubnet(core: NetworkCore, tx: Tx, subnet: Subnet): Promise<void> {
  const where = { projectId: subnet.project_id, by: { endpoints: subnet.id } };
  const [group] = await core.list(tx, 'endpoint_group', where);
  if (group !== undefined)
    throw fail(
      'subnet-in-use-by-endpoint-group',
      `Subnet ${subnet.id} is used by endpoint group ${group.id}. Delete the group first.`,
    );
  const ports = await core.list(tx, 'port', { by: { subnet_id: subnet.id } });
  const inUse = ports.filter(
    ({ device_owner: owner }) =>
      owner !== 'network:distributed' &&
      (!usesSlaac(subnet) || owner.startsWith('network:router_') || owner === functionOwner),
  );
  if (inUse.length > 0)
    throw fail(
      'subnet-in-use',
      `Unable to complete operation on subnet ${subnet.id}: One or more ports have an IP allocation from this subnet.`,
    );
  for (const port of ports) {
    const left = port.fixed_ips.filter((fixed) => fixed.subnet_id !== subnet.id);
    if (left.length === 0 && port.device_owner === 'network:distributed')
      await removePort(core, tx, port);
    else {
      for (const fixed of port.fixed_ips)
        if (fixed.subnet_id === subnet.id) await releaseIp(tx, fixed, port.id);
      await core.update(tx, 'port', port, { fixed_ips: left });
    }
  }
  await core.remove(tx, subnet);
  await core.touch(tx, 'network', subnet.network_id);
}
