/** A VPC is a network with a main router, and a route table is one more router. Their descriptions say which VPC they belong to. */
import { BlockList, isIPv4 } from 'node:net';
import { problem } from '../../template/problem.ts';
import { isMap, textOf, type Value, type ValueMap } from '../../template/value.ts';
import { gone } from '../entity.ts';
import { found, needed, oneOf, text } from '../schema.ts';
import { done, type Resource, type ResourceType } from '../type.ts';
import { given, noEquivalent } from './ec2.ts';
import {
  actsOf,
  create,
  find,
  get,
  listed,
  patiently,
  post,
  put,
  remove,
  tagged,
} from './neutron.ts';

type Id = Value | undefined;

const mainOf = (vpc: Id) => ({ description: `Main route table of VPC ${textOf(vpc ?? '')}` });
const tableOf = (vpc: Id) => ({ description: `Route table of VPC ${textOf(vpc ?? '')}` });
const mainRouter = async (thing: Resource, vpc: Id) =>
  (await listed(thing, 'router', mainOf(vpc)))[0];

const cidr = { constraints: [{ allowed_pattern: '[0-9.]+/([12]?[0-9]|3[0-2])' }] };
const blockPrefix = 'VPC ';

const vpc: ResourceType = {
  ...actsOf('network'),
  name: 'AWS::EC2::VPC',
  properties: {
    ...tagged,
    CidrBlock: text(cidr),
    InstanceTenancy: oneOf(['default'], { default: 'default' }),
  },
  attributes: {},
  create: async (thing) => {
    const { CidrBlock: block } = thing.properties;
    const fields = block === undefined ? {} : { description: blockPrefix + textOf(block) };
    const id = await create(thing, 'network', fields);
    await post(thing, 'router', mainOf(id));
    return done({ physicalId: id });
  },
  remove: (thing) =>
    patiently(thing, async () => {
      const router = await mainRouter(thing, thing.physicalId);
      if (router !== undefined) await remove(thing, 'router', router.id);
      await remove(thing, 'network', thing.physicalId);
    }),
};

/** Any block fits a network that states none. */
function fits(block: string, { description = '' }: ValueMap): boolean {
  const [, base = '', length] = /^VPC (.*)\/(\d+)$/.exec(textOf(description)) ?? [];
  if (!isIPv4(base)) return true;
  const [address = '', own] = block.split('/');
  const range = new BlockList();
  range.addSubnet(base, Number(length));
  return range.check(address) && Number(own) >= Number(length);
}

async function routerOfSubnet(thing: Resource, { id, network_id: network }: ValueMap): Promise<Id> {
  const ports = await listed(thing, 'port', {
    network_id: textOf(network ?? ''),
    fixed_ips: `subnet_id=${textOf(id ?? '')}`,
    device_owner: 'network:router_interface',
  });
  return ports[0]?.device_id;
}

/** From the router that has it to this one, or to none. */
async function moveSubnet(thing: Resource, subnet: ValueMap, router: Id): Promise<void> {
  const present = await routerOfSubnet(thing, subnet);
  if (present === router) return;
  const body = given({ subnet_id: subnet.id });
  if (present !== undefined) await put(thing, 'router', present, body, '/remove_router_interface');
  if (router !== undefined) await put(thing, 'router', router, body, '/add_router_interface');
}

const subnet: ResourceType = {
  ...actsOf('subnet'),
  name: 'AWS::EC2::Subnet',
  properties: {
    ...tagged,
    AvailabilityZone: text(),
    CidrBlock: text({ ...needed, ...cidr }),
    VpcId: found('neutron.network', needed),
  },
  attributes: { AvailabilityZone: 'The zone that the template gives; a subnet spans all zones.' },
  create: async (thing) => {
    const { VpcId: network = '', CidrBlock: block = '' } = thing.properties;
    if (!fits(textOf(block), await get(thing, 'network', network)))
      throw problem(
        `The CidrBlock ${textOf(block)} is not within the CidrBlock of the VPC. Choose a range inside it`,
      );
    const id = await create(thing, 'subnet', { network_id: network, cidr: block, ip_version: 4 });
    await moveSubnet(thing, { id, network_id: network }, (await mainRouter(thing, network))?.id);
    return done({ physicalId: id });
  },
  remove: (thing) =>
    patiently(thing, async () => {
      const shown = await find(thing, 'subnet', thing.physicalId);
      if (shown !== undefined) await moveSubnet(thing, shown, undefined);
      await remove(thing, 'subnet', thing.physicalId);
    }),
  attribute: async ({ properties }) => properties.AvailabilityZone ?? null,
};

const setGateway = (thing: Resource, router: Id, network: Id) =>
  put(thing, 'router', router, {
    router: { external_gateway_info: network === undefined ? null : { network_id: network } },
  });

const routeTable: ResourceType = {
  ...actsOf('router'),
  name: 'AWS::EC2::RouteTable',
  properties: { ...tagged, VpcId: found('neutron.network', needed) },
  attributes: {},
  create: async (thing) => {
    const { VpcId: network } = thing.properties;
    const id = await create(thing, 'router', tableOf(network));
    const gateway = (await mainRouter(thing, network))?.external_gateway_info;
    if (isMap(gateway)) await setGateway(thing, id, gateway.network_id);
    return done({ physicalId: id });
  },
};

const routeTableAssociation: ResourceType = {
  name: 'AWS::EC2::SubnetRouteTableAssociation',
  link: 'shared',
  properties: {
    RouteTableId: found('neutron.router', needed),
    SubnetId: found('neutron.subnet', needed),
  },
  attributes: {},
  create: async (thing) => {
    const { RouteTableId: router, SubnetId: id } = thing.properties;
    thing.created(thing.physicalName);
    await moveSubnet(thing, await get(thing, 'subnet', id), router);
    return done({ physicalId: thing.physicalName });
  },
  remove: (thing) =>
    patiently(thing, async () => {
      const { RouteTableId: router, SubnetId: id } = thing.properties;
      const shown = await find(thing, 'subnet', id);
      // Another association may have taken the subnet.
      if (shown === undefined || ((await routerOfSubnet(thing, shown)) ?? router) !== router)
        return;
      await moveSubnet(thing, shown, (await mainRouter(thing, shown.network_id))?.id);
    }),
  check: async (thing) => {
    const { RouteTableId: router, SubnetId: id } = thing.properties;
    if ((await routerOfSubnet(thing, await get(thing, 'subnet', id))) !== router)
      throw gone('subnet association');
    return done();
  },
};

/** A name for the cloud's external network; the attachment does the work. */
const internetGateway: ResourceType = {
  name: 'AWS::EC2::InternetGateway',
  properties: tagged,
  attributes: {},
  create: async (thing) => done({ physicalId: thing.physicalName }),
  remove: async () => done(),
};

/** The main router comes first: a route table that is created meanwhile copies its gateway. */
async function setGateways(thing: Resource, network: Id): Promise<void> {
  for (const filter of [mainOf, tableOf])
    for (const router of await listed(thing, 'router', filter(thing.properties.VpcId)))
      await setGateway(thing, router.id, network);
}

const gatewayAttachment: ResourceType = {
  name: 'AWS::EC2::VPCGatewayAttachment',
  link: 'shared',
  properties: {
    InternetGatewayId: text(),
    VpcId: found('neutron.network', needed),
    VpnGatewayId: text(noEquivalent),
  },
  attributes: {},
  create: async (thing) => {
    const external = await listed(thing, 'network', { 'router:external': 'true' });
    if (external.length !== 1)
      throw problem(`An internet gateway needs one external network; there are ${external.length}`);
    const physicalId = `${textOf(thing.properties.VpcId ?? '')}:gateway`;
    thing.created(physicalId);
    await setGateways(thing, external[0]?.id);
    return done({ physicalId });
  },
  remove: (thing) =>
    patiently(thing, async () => {
      if (thing.othersWith(thing.physicalId ?? '').every(({ isGoing }) => isGoing))
        await setGateways(thing, undefined);
    }),
};

export const vpcTypes: readonly ResourceType[] = [
  ...[vpc, subnet, routeTable, routeTableAssociation, internetGateway, gatewayAttachment],
];
