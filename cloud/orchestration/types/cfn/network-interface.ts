/** EC2's network interface: a port in one subnet. */
import { boolean, found, inPlace, list, needed, text } from '../schema.ts';
import { done, type ResourceType } from '../type.ts';
import { given, mapsIn, noEquivalent } from './ec2.ts';
import { actsOf, create, get, put, tagged } from './neutron.ts';

export const networkInterface: ResourceType = {
  ...actsOf('port'),
  name: 'AWS::EC2::NetworkInterface',
  properties: {
    ...tagged,
    Description: text(),
    GroupSet: list(found('neutron.security_group'), inPlace),
    PrivateIpAddress: text(),
    SourceDestCheck: boolean(noEquivalent),
    SubnetId: found('neutron.subnet', needed),
  },
  attributes: { PrivateIpAddress: 'The fixed IP of the interface.' },
  create: async (thing) => {
    const { SubnetId: subnet, PrivateIpAddress: ip, GroupSet: groups } = thing.properties;
    const fields = given({
      network_id: (await get(thing, 'subnet', subnet)).network_id,
      fixed_ips: [given({ subnet_id: subnet, ip_address: ip || undefined })],
      security_groups: groups,
      description: thing.properties.Description,
    });
    return done({ physicalId: await create(thing, 'port', fields) });
  },
  update: async (thing) => {
    const path = `/v2.0/security-groups?name=default&project_id=${thing.stack.projectId}`;
    const defaults = async () =>
      mapsIn((await thing.ask({ service: 'network', method: 'GET', path }))?.security_groups);
    const groups = thing.properties.GroupSet ?? (await defaults()).map(({ id = '' }) => id);
    await put(thing, 'port', thing.physicalId, { port: { security_groups: groups } });
    return done();
  },
  attribute: async (thing) =>
    mapsIn((await get(thing, 'port', thing.physicalId)).fixed_ips)[0]?.ip_address ?? null,
};
