/** EC2's network interface: a port in one subnet. */
import { mapsIn } from '../../template/value.ts';
import { boolean, inPlace, list, lookupProperty, mandatory, text } from '../schema.ts';
import { done, type ResourceType } from '../type.ts';
import { noEquivalent, withoutUndefined } from './ec2.ts';
import { create, entityActions, get, put, tagged } from './neutron.ts';

export const networkInterface: ResourceType = {
  ...entityActions('port'),
  name: 'AWS::EC2::NetworkInterface',
  properties: {
    ...tagged,
    Description: text(),
    GroupSet: list(lookupProperty('neutron.security_group'), inPlace),
    PrivateIpAddress: text(),
    SourceDestCheck: boolean(noEquivalent),
    SubnetId: lookupProperty('neutron.subnet', mandatory),
  },
  attributes: { PrivateIpAddress: 'The fixed IP of the interface.' },
  create: async (resource) => {
    const { SubnetId: subnet, PrivateIpAddress: ip, GroupSet: groups } = resource.properties;
    const fields = withoutUndefined({
      network_id: (await get(resource, 'subnet', subnet)).network_id,
      fixed_ips: [withoutUndefined({ subnet_id: subnet, ip_address: ip || undefined })],
      security_groups: groups,
      description: resource.properties.Description,
    });
    return done({ physicalId: await create(resource, 'port', fields) });
  },
  update: async (resource) => {
    const path = `/v2.0/security-groups?name=default&project_id=${resource.stack.projectId}`;
    const defaults = async () => mapsIn((await resource.get('network', path))?.security_groups);
    const groups = resource.properties.GroupSet ?? (await defaults()).map(({ id = '' }) => id);
    await put(resource, 'port', resource.physicalId, { port: { security_groups: groups } });
    return done();
  },
  attribute: async (resource) =>
    mapsIn((await get(resource, 'port', resource.physicalId)).fixed_ips)[0]?.ip_address ?? null,
};
