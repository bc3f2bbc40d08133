/** Domains, regions, services and their endpoints, and who plays which role where: for administrators' templates. */
import { at, type ValueMap } from '../../template/value.ts';
import { entityType } from '../entity.ts';
import { boolean, inPlace, list, map, needed, oneOf, text } from '../schema.ts';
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
  // One that is enabled cannot go.
  leave: async (thing) => {
    await thing.ask({
      service: 'identity',
      method: 'PATCH',
      path: `/domains/${thing.physicalId}`,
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
    // Every region is: the service knows no others.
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
    type: text({ ...needed, ...inPlace }),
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
    service: text({ ...needed, ...inPlace }),
    url: text({ ...needed, ...inPlace }),
  },
  attributes: {},
  body: ({ region: within, service: of = null, ...rest }) => ({
    ...rest,
    service_id: of,
    ...(within === undefined ? {} : { region_id: within }),
  }),
});

/** Roles of somebody who is there already. */
function assignmentType(name: string, who: 'user' | 'group'): ResourceType {
  const many = `${who}s` as const;
  const holderOf = (thing: Resource, from: ValueMap) =>
    idOf(thing, many, at(from, who) ?? at(thing.properties, who) ?? '');
  return {
    name,
    attributes: {},
    link: 'shared',
    properties: {
      roles: list(map({ role: text(needed), project: text(), domain: text() }), inPlace),
      [who]: text({ ...needed, ...inPlace }),
    },
    create: async (thing) => {
      const id = await holderOf(thing, thing.properties);
      // From here on some roles may be granted; before, there is nothing to revoke.
      await rolePaths(thing, many, id, thing.properties);
      thing.created(thing.id);
      await setRoles(thing, many, id, thing.properties, {});
      return done({ physicalId: thing.id });
    },
    update: async (thing) => {
      const { properties, before } = thing;
      const [id, former] = [await holderOf(thing, properties), await holderOf(thing, before)];
      await setRoles(thing, many, id, properties, id === former ? before : {});
      if (id !== former) await setRoles(thing, many, former, {}, before);
      return done();
    },
    remove: async (thing) => {
      const { physicalId, properties } = thing;
      if (physicalId !== undefined)
        await setRoles(thing, many, await holderOf(thing, properties), {}, properties);
      return done();
    },
  };
}

export const userRoles = assignmentType('OS::Keystone::UserRoleAssignment', 'user');
export const groupRoles = assignmentType('OS::Keystone::GroupRoleAssignment', 'group');
