/** The router resource. */
import { containsIp } from '../../balancing/topology.ts';
import type { NetworkCore, Tx } from '../../core.ts';
import { fail } from '../../failures.ts';
import {
  createOnly,
  type Input,
  mutable,
  optionalField,
  readOnly,
  standardFields,
} from '../../model/attributes.ts';
import type { HostRoute } from '../../model/document.ts';
import type { Router } from '../../model/documents.ts';
import {
  fixedIps,
  flag,
  hostRoute,
  listOf,
  name,
  orNull,
  record,
  text,
  uuid,
} from '../../model/readers.ts';
import {
  type Resource,
  standardNames,
  type View,
  type WriteContext,
} from '../../model/resource.ts';
import { plainView } from '../../model/views.ts';
import { portsOfRouter } from '../find-router.ts';
import { checkFlavor } from '../flavors.ts';
import { changeGateway, removeGateway, setGateway } from './gateways.ts';

const gatewayReader = orNull((value) =>
  typeof value === 'object' && value !== null && Object.keys(value).length === 0
    ? null
    : record({
        network_id: { read: uuid, required: true },
        enable_snat: { read: flag },
        external_fixed_ips: {
          read: fixedIps(16),
        },
        qos_policy_id: { read: orNull(uuid) },
      })(value),
);

export const routerAttributes = {
  ...standardFields(name),
  admin_state_up: mutable(flag, true),
  status: readOnly({ filter: false }),
  external_gateway_info: mutable(gatewayReader, null, { filter: false, sort: false }),
  routes: mutable(listOf(hostRoute, 256), [], { filter: false, sort: false }),
  distributed: optionalField(orNull(flag), { put: true }),
  ha: optionalField(orNull(flag), { put: true }),
  flavor_id: createOnly(orNull(uuid), null),
  availability_zone_hints: createOnly(listOf(text(255), 16), []),
  availability_zones: readOnly({ filter: false }),
  enable_ndp_proxy: optionalField(orNull(flag), { put: true }),
};

export function routers(core: NetworkCore): Resource<'router'> {
  return {
    ...standardNames('router', '/v2.0/routers'),
    attributes: routerAttributes,
    indexed: { name: 'name' },
    views: async (_, documents) => documents.map((router) => routerView(core, router)),
    create: (tx, values, change) => createRouter(core, tx, values, change),
    update: (tx, before, values, change) => updateRouter(core, tx, before, values, change),
    remove: (tx, router) => removeRouter(core, tx, router),
  };
}

export function routerView(core: NetworkCore, router: Router): View {
  return {
    ...plainView(routerAttributes, router),
    status: core.observed.refusalOf('router', router.id) === undefined ? 'ACTIVE' : 'ERROR',
    availability_zones: core.observed.available ? ['nova'] : [],
  };
}

async function createRouter(
  core: NetworkCore,
  tx: Tx,
  values: Input,
  { actor }: WriteContext,
): Promise<Router> {
  const { external_gateway_info: spec, ...input } = values as Partial<Router> & Input;
  if ((input.routes ?? []).length > 0)
    throw fail(
      'bad-request',
      'Bad router request: a new router has no interface that reaches the next hops of its routes. Add the interfaces first, then the routes.',
    );
  refuseUnsupported(input);
  if (input.flavor_id != null) await checkFlavor(core, tx, input.flavor_id);
  const router = await core.insert(tx, 'router', {
    ...(input as unknown as Router),
    id: core.newId(),
    distributed: false,
    ha: false,
    enable_ndp_proxy: false,
    external_gateway_info: null,
    gatewayPortId: null,
  });
  await core.count(tx, 'router', router);
  return spec == null ? router : await setGateway(core, tx, router, spec, actor);
}

function refuseUnsupported(input: Partial<Router>): void {
  if (input.ha === true)
    throw fail(
      'not-implemented',
      'ha=True is not implemented. Omit it: OVN provides router failover.',
    );
  if (input.distributed === true)
    throw fail(
      'not-implemented',
      'distributed=True is not implemented. Omit it: OVN already routes east-west traffic on every host.',
    );
  if (input.enable_ndp_proxy === true)
    throw fail('not-implemented', 'NDP proxies are not implemented. Omit enable_ndp_proxy.');
}

async function updateRouter(
  core: NetworkCore,
  tx: Tx,
  before: Router,
  values: Input,
  { actor }: WriteContext,
): Promise<Router> {
  const { external_gateway_info: gateway, ...input } = values as Partial<Router>;
  refuseUnsupported(input);
  const { distributed, ha, enable_ndp_proxy, ...rest } = input;
  if (rest.routes !== undefined) await checkRoutes(core, tx, before, rest.routes);
  const changed = await core.update(tx, 'router', before, rest);
  if (gateway === undefined) return changed;
  if (gateway === null) return await removeGateway(core, tx, changed);
  return await changeGateway(core, tx, changed, gateway, actor);
}

/** Each next hop must be on a connected subnet, and not an address of the router itself. */
export async function checkRoutes(
  core: NetworkCore,
  tx: Tx,
  router: Router,
  routes: readonly HostRoute[],
): Promise<void> {
  const ports = await portsOfRouter(core, tx, router.id);
  const ids = ports.flatMap((port) => port.fixed_ips.map((fixed) => fixed.subnet_id));
  const subnets = await core.list(tx, 'subnet', { ids });
  const own = ports.flatMap((port) => port.fixed_ips.map((fixed) => fixed.ip_address));
  for (const { destination, nexthop } of routes) {
    if (!subnets.some((subnet) => containsIp(subnet, nexthop)))
      throw fail(
        'bad-request',
        `Invalid format for routes: [{'destination': '${destination}', 'nexthop': '${nexthop}'}], the nexthop is not connected with router`,
      );
    if (own.includes(nexthop))
      throw fail(
        'bad-request',
        `Invalid format for routes: [{'destination': '${destination}', 'nexthop': '${nexthop}'}], the nexthop is used by router`,
      );
  }
}

async function removeRouter(core: NetworkCore, tx: Tx, router: Router): Promise<void> {
  const ports = await portsOfRouter(core, tx, router.id);
  if (ports.some((port) => port.id !== router.gatewayPortId))
    throw fail('router-in-use', `Router ${router.id} still has ports`);
  if (router.external_gateway_info !== null) await removeGateway(core, tx, router);
  await core.remove(tx, router);
}
