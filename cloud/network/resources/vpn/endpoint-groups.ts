/** Endpoint groups: the local subnets or the peer's prefixes of site connections. */
import type { NetworkCore } from '../../core.ts';
import { invalid } from '../../failures.ts';
import { readBody, required } from '../../model/attributes.ts';
import { cidr, listOf, oneOf, text, uuid } from '../../model/readers.ts';
import type { Resource } from '../../model/resource.ts';
import { plainView } from '../../model/views.ts';
import { checkSubnets, commonAttributes, insert, refuseUsed, vpnResource } from './records.ts';

export const endpointsMax = 32;

const attributes = {
  ...commonAttributes,
  type: required(oneOf(['subnet', 'cidr'])),
  endpoints: required((value) => listOf(text(64), endpointsMax)([value].flat()), { sort: false }),
};

export function endpointGroups(core: NetworkCore): Resource<'endpoint_group'> {
  return {
    ...vpnResource('endpoint_group', 'endpoint-groups'),
    attributes,
    views: async (_db, documents) => documents.map((one) => plainView(attributes, one)),
    create: async (tx, { endpoints, ...values }, { actor }) => {
      const typed = required(listOf(values.type === 'cidr' ? cidr : uuid, endpointsMax));
      const read = readBody({ endpoints: typed }, { endpoints }, 'post').values;
      const group = await insert(core, tx, 'endpoint_group', { ...values, ...read });
      if (group.endpoints.length === 0) throw invalid('An endpoint group needs an endpoint.');
      if (group.type === 'subnet') await checkSubnets(core, tx, group.endpoints, actor);
      return group;
    },
    update: (tx, before, values) => core.update(tx, 'endpoint_group', before, values),
    remove: async (tx, group) => {
      await refuseUsed(core, tx, group.id, ['endpoint-group-in-use', 'Endpoint group']);
      await core.remove(tx, group);
    },
  };
}
