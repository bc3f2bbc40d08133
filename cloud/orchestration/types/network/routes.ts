/** Extra routes of a router. */
import { isEqual, mapsIn, textOf } from '../../template/value.ts';
import type { ValueMap } from '../../template/value-types.ts';
import { inPlace, list, lookupProperty, mandatory, map, text } from '../schema.ts';
import { done, type Resource, type ResourceType } from '../type.ts';

const change = async (
  resource: Resource,
  verb: 'add_extraroutes' | 'remove_extraroutes',
  router: ValueMap[string] | undefined,
  routes: readonly ValueMap[],
): Promise<void> => {
  if (routes.length === 0) return;
  await resource.put('network', `/v2.0/routers/${textOf(router ?? '')}/${verb}`, {
    router: { routes },
  });
};

async function leave(
  resource: Resource,
  router: ValueMap[string] | undefined,
  routes: readonly ValueMap[],
): Promise<void> {
  const path = `/v2.0/routers/${textOf(router ?? '')}`;
  if ((await resource.get('network', path)) !== undefined)
    await change(resource, 'remove_extraroutes', router, routes);
}

const route = { destination: text(mandatory), nexthop: text(mandatory) };

export const extraRouteSet: ResourceType = {
  name: 'OS::Neutron::ExtraRouteSet',
  link: 'shared',
  properties: {
    router: lookupProperty('neutron.router', mandatory),
    routes: list(map(route), { ...inPlace, default: [] }),
  },
  attributes: {},
  create: async (resource) => {
    const { router } = resource.properties;
    await change(resource, 'add_extraroutes', router, mapsIn(resource.properties.routes));
    return done({ physicalId: textOf(router ?? '') });
  },
  update: async (resource) => {
    const [before, after] = [mapsIn(resource.before.routes), mapsIn(resource.properties.routes)];
    const notIn = (all: readonly ValueMap[]) => (one: ValueMap) =>
      !all.some((other) => isEqual(one, other));
    const { router } = resource.properties;
    await change(resource, 'remove_extraroutes', router, before.filter(notIn(after)));
    await change(resource, 'add_extraroutes', router, after.filter(notIn(before)));
    return done();
  },
  remove: async (resource) => {
    if (resource.physicalId !== undefined)
      await leave(resource, resource.properties.router, mapsIn(resource.properties.routes));
    return done();
  },
};

export const extraRoute: ResourceType = {
  name: 'OS::Neutron::ExtraRoute',
  link: 'shared',
  properties: { ...route, router_id: lookupProperty('neutron.router', mandatory) },
  attributes: {},
  create: async (resource) => {
    const { router_id: router, ...one } = resource.properties;
    await change(resource, 'add_extraroutes', router, [one]);
    return done({
      physicalId: `${textOf(router ?? '')}:${textOf(one.destination ?? '')}:${textOf(one.nexthop ?? '')}`,
    });
  },
  remove: async (resource) => {
    const { router_id: router, ...one } = resource.properties;
    if (resource.physicalId !== undefined) await leave(resource, router, [one]);
    return done();
  },
};
