/** Networks, including shared and external ones. */
import { allocateSegment, changeSegment, mtuOf } from '../addresses/segments.ts';
import type { Actor } from '../caller.ts';
import type { Db, NetworkCore, Tx } from '../core.ts';
import { badRequest, fail, invalid } from '../failures.ts';
import {
  createOnly,
  type Input,
  mutable,
  optionalField,
  readOnly,
  standardFields,
} from '../model/attributes.ts';
import type { Network } from '../model/documents.ts';
import {
  dnsDomain,
  flag,
  integerIn,
  listOf,
  name,
  oneOf,
  orNull,
  text,
  toNumber,
  uuid,
} from '../model/readers.ts';
import { type Resource, standardNames, type View, type WriteContext } from '../model/resource.ts';
import { sharedWith } from '../model/sharing.ts';
import { plainView } from '../model/views.ts';
import { ensureDefaultGroup } from './default-group.ts';
import { removeFloating } from './floating-ips.ts';
import { removePort } from './ports/remove-port.ts';
import { checkQos, checkQosChange } from './qos-choice.ts';
import { shareWith, unshare } from './rbac-grants.ts';

const segmentId = orNull((value) => integerIn(1, 16_777_215)(toNumber(value)));

export const networkAttributes = {
  ...standardFields(name),
  admin_state_up: mutable(flag, true),
  status: readOnly(),
  shared: mutable(flag, false, { sort: false }),
  'router:external': mutable(flag, false, { sort: false }),
  subnets: readOnly({ filter: false, sort: false }),
  mtu: optionalField(integerIn(0, 65_535), { put: true }),
  port_security_enabled: mutable(flag, true),
  is_default: mutable(flag, false),
  'provider:network_type': optionalField(orNull(text(32))),
  'provider:physical_network': optionalField(orNull(text(64))),
  'provider:segmentation_id': optionalField(segmentId),
  availability_zone_hints: createOnly(listOf(text(255), 16), []),
  availability_zones: readOnly({ filter: false }),
  dns_domain: mutable(dnsDomain, ''),
  qos_policy_id: mutable(orNull(uuid), null),
  vlan_transparent: createOnly(
    orNull(oneOf([0, 1, 'false'], (value) => (flag(value) ? 1 : 0))),
    null,
  ),
  ipv4_address_scope: readOnly(),
  ipv6_address_scope: readOnly(),
  l2_adjacency: readOnly(),
};

export function networks(core: NetworkCore): Resource<'network'> {
  return {
    ...standardNames('network', '/v2.0/networks'),
    attributes: networkAttributes,
    sharedAs: 'network',
    indexed: { name: 'name' },
    views: (db, documents, actor) => networkViews(core, db, documents, actor),
    targets: async (db, documents, actor) => {
      const shared = await sharedWith(core, db, 'network', actor.projectId);
      // A network may be external for some projects only. A new one uses its requested value.
      return documents.map(({ id }) =>
        id === undefined
          ? {}
          : { 'router:external': shared.get(id)?.has('access_as_external') === true },
      );
    },
    create: (tx, values, change) => createNetwork(core, tx, values, change),
    update: (tx, before, values, change) => updateNetwork(core, tx, before, values, change),
    remove: (tx, network) => removeNetwork(core, tx, network),
    lock: () => 'network segments',
  };
}

async function networkViews(
  core: NetworkCore,
  db: Db,
  documents: readonly Network[],
  actor: Actor,
): Promise<View[]> {
  const shared = await sharedWith(core, db, 'network', actor.projectId);
  const ids = documents.map(({ id }) => id);
  const subnets = await core.list(
    db,
    'subnet',
    ids.length === 1 ? { by: { network_id: ids } } : {},
  );
  const scopes = await scopesOf(
    core,
    db,
    subnets.map((subnet) => subnet.subnetpool_id),
  );
  return documents.map((network) => {
    const own = subnets.filter((subnet) => subnet.network_id === network.id);
    const scope = (version: number) =>
      own
        .filter((subnet) => subnet.ip_version === version)
        .map((subnet) => scopes.get(subnet.subnetpool_id ?? ''))[0] ?? null;
    return {
      ...plainView(networkAttributes, network),
      status: core.observed.refusalOf('network', network.id) === undefined ? 'ACTIVE' : 'ERROR',
      shared: shared.get(network.id)?.has('access_as_shared') === true,
      subnets: own.map(({ id }) => id),
      availability_zones: core.observed.available ? ['nova'] : [],
      ipv4_address_scope: scope(4),
      ipv6_address_scope: scope(6),
      l2_adjacency: true,
    };
  });
}

async function scopesOf(core: NetworkCore, db: Db, poolIds: readonly (string | null)[]) {
  const ids = [...new Set(poolIds.filter((id) => id !== null))];
  const pools = await core.list(db, 'subnetpool', { ids });
  return new Map(pools.map((pool) => [pool.id, pool.address_scope_id]));
}

async function createNetwork(
  core: NetworkCore,
  tx: Tx,
  values: Input,
  change: WriteContext,
): Promise<Network> {
  const { shared, ...input } = values as Input & Partial<Network> & { shared: boolean };
  const id = core.newId();
  const segment = await allocateSegment(core, tx, id, {
    type: input['provider:network_type'] ?? undefined,
    physical: input['provider:physical_network'] ?? undefined,
    id: input['provider:segmentation_id'] ?? undefined,
  });
  const mtuMax = mtuOf(segment['provider:network_type'], core.settings.mtu);
  const isTunnelled = mtuMax < core.settings.mtu;
  await checkQos(core, tx, input.qos_policy_id ?? null, change.actor);
  const policies = await core.list(tx, 'qos_policy', { projectId: String(input.project_id) });
  const network = await core.insert(tx, 'network', {
    ...(input as Network),
    qos_policy_id: input.qos_policy_id ?? policies.find((one) => one.is_default)?.id ?? null,
    ...segment,
    id,
    vlan_transparent: input.vlan_transparent == null ? null : Boolean(input.vlan_transparent),
    mtu: checkedMtu(input.mtu, mtuMax) - (isTunnelled && !input.mtu ? core.meshOverhead : 0),
  });
  await core.count(tx, 'network', network);
  if (network.is_default) await checkOnlyDefault(core, tx, network);
  await ensureDefaultGroup(core, tx, network.project_id);
  if (shared) await shareWith(core, tx, network, '*', 'access_as_shared');
  if (network['router:external']) await shareWith(core, tx, network, '*', 'access_as_external');
  return network;
}

function checkedMtu(mtu: number | undefined, mtuMax: number): number {
  if (mtu === undefined || mtu === 0) return mtuMax;
  if (mtu < 68) throw invalid(`Requested MTU is too small (got: ${mtu}, minimum: 68).`);
  if (mtu > mtuMax) throw invalid(`Requested MTU is too big, maximum is ${mtuMax}.`);
  return mtu;
}

async function checkOnlyDefault(core: NetworkCore, tx: Tx, network: Network): Promise<void> {
  if (!network['router:external'])
    throw badRequest(
      'Only external networks can be default networks. Set router:external, or omit is_default.',
    );
  const others = await core.list(tx, 'network');
  const other = others.find((one) => one.is_default && one.id !== network.id);
  if (other !== undefined)
    throw fail(
      'default-external-network-exists',
      `A default external network already exists: ${other.id}.`,
    );
}

async function updateNetwork(
  core: NetworkCore,
  tx: Tx,
  before: Network,
  values: Input,
  change: WriteContext,
): Promise<Network> {
  const { shared, ...input } = values as Input & Partial<Network> & { shared?: boolean };
  if (input.qos_policy_id !== undefined)
    await checkQosChange(core, tx, before.qos_policy_id, input.qos_policy_id, change.actor);
  const external = input['router:external'];
  if (external === false && before['router:external']) await checkNoGateways(core, tx, before);
  if (shared === false) await checkNotUsedByOthers(core, tx, before);
  const mtuMax = mtuOf(before['provider:network_type'], core.settings.mtu);
  const after = await core.update(tx, 'network', before, {
    ...input,
    ...(await changeSegment(core, tx, before, input)),
    ...(input.mtu === undefined ? {} : { mtu: checkedMtu(input.mtu, mtuMax) }),
  });
  if (input.is_default === true) await checkOnlyDefault(core, tx, after);
  if (shared === true) await shareWith(core, tx, after, '*', 'access_as_shared');
  if (shared === false) await unshare(core, tx, after.id, 'access_as_shared');
  if (external === true) await shareWith(core, tx, after, '*', 'access_as_external');
  if (external === false) await unshare(core, tx, after.id, 'access_as_external');
  return after;
}

async function checkNoGateways(core: NetworkCore, tx: Tx, network: Network): Promise<void> {
  const routers = await core.list(tx, 'router', { by: { gateway_network: network.id } });
  const floating = await core.list(tx, 'floatingip', { by: { floating_network_id: network.id } });
  if (routers.length + floating.length > 0)
    throw fail(
      'network-in-use',
      `External network ${network.id} cannot be updated to be made non-external, since it has existing gateway ports.`,
    );
}

export async function checkNotUsedByOthers(
  core: NetworkCore,
  tx: Tx,
  network: Network,
): Promise<void> {
  const ports = await core.list(tx, 'port', { by: { network_id: network.id } });
  const other = ports.find(
    (port) => port.project_id !== network.project_id && port.project_id !== '',
  );
  if (other !== undefined)
    throw fail(
      'invalid-shared-setting',
      `Unable to reconfigure sharing settings for network ${network.id}. Multiple tenants are using it.`,
    );
}

/** Service ports and unassociated floating IPs are deleted too; any other port prevents it. */
async function removeNetwork(core: NetworkCore, tx: Tx, network: Network): Promise<void> {
  for (const floating of await core.list(tx, 'floatingip', {
    by: { floating_network_id: network.id },
  }))
    if (floating.port_id === null && floating.router_id === null)
      await removeFloating(core, tx, floating);
  const ports = await core.list(tx, 'port', { by: { network_id: network.id } });
  if (ports.some((port) => port.device_owner !== 'network:distributed'))
    throw fail(
      'network-in-use',
      `Unable to complete operation on network ${network.id}. There are one or more ports still in use on the network.`,
    );
  for (const port of ports) await removePort(core, tx, port);
  for (const subnet of await core.list(tx, 'subnet', { by: { network_id: network.id } }))
    await core.remove(tx, subnet);
  await unshare(core, tx, network.id);
  await core.remove(tx, network);
}
