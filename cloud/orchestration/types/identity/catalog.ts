/** Domains, regions, services, endpoints and role assignments, for administrators' templates. */
import { at } from '../../template/value.ts';
import type { ValueMap } from '../../template/value-types.ts';
import { entityType } from '../entity.ts';
import { boolean, inPlace, list, mandatory, map, oneOf, text } from '../schema.ts';
import { done, type Resource, type ResourceType } from '../type.ts';
import { idOf, rolePaths, setRoles } from './accounts.ts';

const identity = { service: 'identity', change: 'PATCH' } as const;
const enabled = boolean({ ...inPlace, default: true });

export const domain = entityType({
  ...identity,
  name: 'OS::Keystone::Domain',
  entity: 'domain',
  path: '/domains',
  properties: { description: text(inPlace), enabled, name: text(inPlace) },
  attributes: {},
  body: (properties) => properties,
  // An enabled domain cannot be deleted.
  leave: async (resource) => {
    await resource.request({
      service: 'identity',
      method: 'PATCH',
      path: `/domains/${resource.physicalId}`,
      body: { domain: { enabled: false } },
    });
  },
});

export const region = entityType({
  ...identity,
  name: 'OS::Keystone::Region',
  entity: 'region',
  path: '/regions',
  named: false,
  properties: {
    description: text(inPlace),
    // Ignored: the identity service has no disabled regions.
    enabled,
    id: text(),
    parent_region: text(inPlace),
  },
  attributes: {},
  body: ({ parent_region: parent, enabled: _, ...rest }) => ({
    ...rest,
    ...(parent === undefined ? {} : { parent_region_id: parent }),
  }),
});

export const service = entityType({
  ...identity,
  name: 'OS::Keystone::Service',
  entity: 'service',
  path: '/services',
  properties: {
    description: text(inPlace),
    enabled,
    name: text(inPlace),
    type: text({ ...mandatory, ...inPlace }),
  },
  attributes: {},
  body: (properties) => properties,
});

export const endpoint = entityType({
  ...identity,
  name: 'OS::Keystone::Endpoint',
  entity: 'endpoint',
  path: '/endpoints',
  properties: {
    enabled,
    name: text(inPlace),
    region: text(inPlace),
    interface: oneOf(['public', 'internal', 'admin'], { ...inPlace, default: 'public' }),
    service: text({ ...mandatory, ...inPlace }),
    url: text({ ...mandatory, ...inPlace }),
  },
  attributes: {},
  body: ({ region: within, service: of = null, ...rest }) => ({
    ...rest,
    service_id: of,
    ...(within === undefined ? {} : { region_id: within }),
  }),
});

function assignmentType(name: string, who: 'user' | 'group'): ResourceType {
  const many = `${who}s` as const;
  const holderOf = (resource: Resource, from: ValueMap) =>
    idOf(resource, many, at(from, who) ?? at(resource.properties, who) ?? '');
  return {
    name,
    attributes: {},
    link: 'shared',
    properties: {
      roles: list(map({ role: text(mandatory), project: text(), domain: text() }), inPlace),
      [who]: text({ ...mandatory, ...inPlace }),
    },
    create: async (resource) => {
      const id = await holderOf(resource, resource.properties);
      // From here on some roles may be granted; before, there is nothing to revoke.
      await rolePaths(resource, many, id, resource.properties);
      resource.created(resource.id);
      await setRoles(resource, many, id, resource.properties, {});
      return done({ physicalId: resource.id });
    },
    update: async (resource) => {
      const { properties, before } = resource;
      const [id, former] = [await holderOf(resource, properties), await holderOf(resource, before)];
      await setRoles(resource, many, id, properties, id === former ? before : {});
      if (id !== former) await setRoles(resource, many, former, {}, before);
      return done();
    },
    remove: async (resource) => {
      const { physicalId, properties } = resource;
      if (physicalId !== undefined)
        await setRoles(resource, many, await holderOf(resource, properties), {}, properties);
      return done();
    },
  };
}

export const userRoles = assignmentType('OS::Keystone::UserRoleAssignment', 'user');
export const groupRoles = assignmentType('OS::Keystone::GroupRoleAssignment', 'group');
