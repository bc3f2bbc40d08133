/** VPC types. A VPC is a network with a main router; a route table's router names its VPC. */
import { BlockList, isIPv4 } from 'node:net';
import { problem } from '../../template/problem.ts';
import { isMap, textOf } from '../../template/value.ts';
import type { Value, ValueMap } from '../../template/value-types.ts';
import { resourceNotFoundFailure } from '../entity.ts';
import { lookupProperty, mandatory, oneOf, text } from '../schema.ts';
import { done, type Resource, type ResourceType } from '../type.ts';
import { noEquivalent, withoutUndefined } from './ec2.ts';
import {
  create,
  entityActions,
  externalNetworks,
  find,
  get,
  listed,
  post,
  put,
  remove,
  retryWhileInUse,
  tagged,
} from './neutron.ts';

type Id = Value | undefined;

const mainOf = (vpc: Id) => ({ description: `Main route table of VPC ${textOf(vpc ?? '')}` });
const tableOf = (vpc: Id) => ({ description: `Route table of VPC ${textOf(vpc ?? '')}` });
const mainRouter = async (resource: Resource, vpc: Id) =>
  (await listed(resource, 'router', mainOf(vpc)))[0];

const cidr = { constraints: [{ allowed_pattern: '[0-9.]+/([12]?[0-9]|3[0-2])' }] };
const blockPrefix = 'VPC ';

const vpc: ResourceType = {
  ...entityActions('network'),
  name: 'AWS::EC2::VPC',
  properties: {
    ...tagged,
    CidrBlock: text(cidr),
    InstanceTenancy: oneOf(['default'], { default: 'default' }),
  },
  attributes: {},
  create: async (resource) => {
    const { CidrBlock: block } = resource.properties;
    const fields = block === undefined ? {} : { description: blockPrefix + textOf(block) };
    const id = await create(resource, 'network', fields);
    await post(resource, 'router', mainOf(id));
    return done({ physicalId: id });
  },
  remove: (resource) =>
    retryWhileInUse(resource, async () => {
      const router = await mainRouter(resource, resource.physicalId);
      if (router !== undefined) await remove(resource, 'router', router.id);
      await remove(resource, 'network', resource.physicalId);
    }),
};

/** Any CIDR block fits a network that declares none. */
function fits(block: string, { description = '' }: ValueMap): boolean {
  const [, base = '', length] = /^VPC (.*)\/(\d+)$/.exec(textOf(description)) ?? [];
  if (!isIPv4(base)) return true;
  const [address = '', own] = block.split('/');
  const range = new BlockList();
  range.addSubnet(base, Number(length));
  return range.check(address) && Number(own) >= Number(length);
}

async function routerOfSubnet(
  resource: Resource,
  { id, network_id: network }: ValueMap,
): Promise<Id> {
  const ports = await listed(resource, 'port', {
    network_id: textOf(network ?? ''),
    fixed_ips: `subnet_id=${textOf(id ?? '')}`,
    device_owner: 'network:router_interface',
  });
  return ports[0]?.device_id;
}

async function moveSubnet(resource: Resource, subnet: ValueMap, router: Id): Promise<void> {
  const present = await routerOfSubnet(resource, subnet);
  if (present === router) return;
  const body = withoutUndefined({ subnet_id: subnet.id });
  if (present !== undefined)
    await put(resource, 'router', present, body, '/remove_router_interface');
  if (router !== undefined) await put(resource, 'router', router, body, '/add_router_interface');
}

const subnet: ResourceType = {
  ...entityActions('subnet'),
  name: 'AWS::EC2::Subnet',
  properties: {
    ...tagged,
    AvailabilityZone: text(),
    CidrBlock: text({ ...mandatory, ...cidr }),
    VpcId: lookupProperty('neutron.network', mandatory),
  },
  attributes: { AvailabilityZone: 'The zone that the template gives; a subnet spans all zones.' },
  create: async (resource) => {
    const { VpcId: network = '', CidrBlock: block = '' } = resource.properties;
    if (!fits(textOf(block), await get(resource, 'network', network)))
      throw problem(
        `The CidrBlock ${textOf(block)} is not within the CidrBlock of the VPC. Choose a range inside it`,
      );
    const id = await create(resource, 'subnet', {
      network_id: network,
      cidr: block,
      ip_version: 4,
    });
    await moveSubnet(
      resource,
      { id, network_id: network },
      (await mainRouter(resource, network))?.id,
    );
    return done({ physicalId: id });
  },
  remove: (resource) =>
    retryWhileInUse(resource, async () => {
      const shown = await find(resource, 'subnet', resource.physicalId);
      if (shown !== undefined) await moveSubnet(resource, shown, undefined);
      await remove(resource, 'subnet', resource.physicalId);
    }),
  attribute: async ({ properties }) => properties.AvailabilityZone ?? null,
};

const setGateway = (resource: Resource, router: Id, network: Id) =>
  put(resource, 'router', router, {
    router: { external_gateway_info: network === undefined ? null : { network_id: network } },
  });

const routeTable: ResourceType = {
  ...entityActions('router'),
  name: 'AWS::EC2::RouteTable',
  properties: { ...tagged, VpcId: lookupProperty('neutron.network', mandatory) },
  attributes: {},
  create: async (resource) => {
    const { VpcId: network } = resource.properties;
    const id = await create(resource, 'router', tableOf(network));
    const gateway = (await mainRouter(resource, network))?.external_gateway_info;
    if (isMap(gateway)) await setGateway(resource, id, gateway.network_id);
    return done({ physicalId: id });
  },
};

const routeTableAssociation: ResourceType = {
  name: 'AWS::EC2::SubnetRouteTableAssociation',
  link: 'shared',
  properties: {
    RouteTableId: lookupProperty('neutron.router', mandatory),
    SubnetId: lookupProperty('neutron.subnet', mandatory),
  },
  attributes: {},
  create: async (resource) => {
    const { RouteTableId: router, SubnetId: id } = resource.properties;
    resource.created(resource.physicalName);
    await moveSubnet(resource, await get(resource, 'subnet', id), router);
    return done({ physicalId: resource.physicalName });
  },
  remove: (resource) =>
    retryWhileInUse(resource, async () => {
      const { RouteTableId: router, SubnetId: id } = resource.properties;
      const shown = await find(resource, 'subnet', id);
      // Another association may have taken the subnet.
      if (shown === undefined || ((await routerOfSubnet(resource, shown)) ?? router) !== router)
        return;
      await moveSubnet(resource, shown, (await mainRouter(resource, shown.network_id))?.id);
    }),
  check: async (resource) => {
    const { RouteTableId: router, SubnetId: id } = resource.properties;
    if ((await routerOfSubnet(resource, await get(resource, 'subnet', id))) !== router)
      throw resourceNotFoundFailure('subnet association');
    return done();
  },
};

/** Only a name for the external network. The attachment sets the gateways. */
const internetGateway: ResourceType = {
  name: 'AWS::EC2::InternetGateway',
  properties: tagged,
  attributes: {},
  create: async (resource) => done({ physicalId: resource.physicalName }),
  remove: async () => done(),
};

/** The main router comes first, because a route table created meanwhile copies its gateway. */
async function setGateways(resource: Resource, network: Id): Promise<void> {
  for (const filter of [mainOf, tableOf])
    for (const router of await listed(resource, 'router', filter(resource.properties.VpcId)))
      await setGateway(resource, router.id, network);
}

const gatewayAttachment: ResourceType = {
  name: 'AWS::EC2::VPCGatewayAttachment',
  link: 'shared',
  properties: {
    InternetGatewayId: text(),
    VpcId: lookupProperty('neutron.network', mandatory),
    VpnGatewayId: text(noEquivalent),
  },
  attributes: {},
  create: async (resource) => {
    const external = await externalNetworks(resource);
    if (external.length !== 1)
      throw problem(`An internet gateway needs one external network; there are ${external.length}`);
    const physicalId = `${textOf(resource.properties.VpcId ?? '')}:gateway`;
    resource.created(physicalId);
    await setGateways(resource, external[0]?.id);
    return done({ physicalId });
  },
  remove: (resource) =>
    retryWhileInUse(resource, async () => {
      if (resource.othersWith(resource.physicalId ?? '').every(({ isDeleting }) => isDeleting))
        await setGateways(resource, undefined);
    }),
};

export const vpcTypes: readonly ResourceType[] = [
  ...[vpc, subnet, routeTable, routeTableAssociation, internetGateway, gatewayAttachment],
];
