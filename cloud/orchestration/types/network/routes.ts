/** Routes of a router beside those that follow from its networks. */
import { at, isEqual, isList, isMap, textOf, type ValueMap } from '../../template/value.ts';
import { found, inPlace, list, map, needed, text } from '../schema.ts';
import { done, type Resource, type ResourceType } from '../type.ts';

const change = async (
  thing: Resource,
  verb: 'add_extraroutes' | 'remove_extraroutes',
  router: ValueMap[string] | undefined,
  routes: readonly ValueMap[],
): Promise<void> => {
  if (routes.length === 0) return;
  await thing.ask({
    service: 'network',
    method: 'PUT',
    path: `/v2.0/routers/${textOf(router ?? '')}/${verb}`,
    body: { router: { routes } },
  });
};

const routesOf = (properties: ValueMap): ValueMap[] => {
  const routes = at(properties, 'routes');
  return isList(routes) ? routes.filter(isMap) : [];
};

/** A router that has gone has no routes. */
async function leave(
  thing: Resource,
  router: ValueMap[string] | undefined,
  routes: readonly ValueMap[],
): Promise<void> {
  const path = `/v2.0/routers/${textOf(router ?? '')}`;
  if ((await thing.ask({ service: 'network', method: 'GET', path })) !== undefined)
    await change(thing, 'remove_extraroutes', router, routes);
}

const route = { destination: text(needed), nexthop: text(needed) };

export const extraRouteSet: ResourceType = {
  name: 'OS::Neutron::ExtraRouteSet',
  link: 'shared',
  properties: {
    router: found('neutron.router', needed),
    routes: list(map(route), { ...inPlace, default: [] }),
  },
  attributes: {},
  create: async (thing) => {
    const { router } = thing.properties;
    await change(thing, 'add_extraroutes', router, routesOf(thing.properties));
    return done({ physicalId: textOf(router ?? '') });
  },
  update: async (thing) => {
    const [before, after] = [routesOf(thing.before), routesOf(thing.properties)];
    const lacks = (all: readonly ValueMap[]) => (one: ValueMap) =>
      !all.some((other) => isEqual(one, other));
    const { router } = thing.properties;
    await change(thing, 'remove_extraroutes', router, before.filter(lacks(after)));
    await change(thing, 'add_extraroutes', router, after.filter(lacks(before)));
    return done();
  },
  remove: async (thing) => {
    if (thing.physicalId !== undefined)
      await leave(thing, thing.properties.router, routesOf(thing.properties));
    return done();
  },
};

export const extraRoute: ResourceType = {
  name: 'OS::Neutron::ExtraRoute',
  link: 'shared',
  properties: { ...route, router_id: found('neutron.router', needed) },
  attributes: {},
  create: async (thing) => {
    const { router_id: router, ...one } = thing.properties;
    await change(thing, 'add_extraroutes', router, [one]);
    return done({
      physicalId: `${textOf(router ?? '')}:${textOf(one.destination ?? '')}:${textOf(one.nexthop ?? '')}`,
    });
  },
  remove: async (thing) => {
    const { router_id: router, ...one } = thing.properties;
    if (thing.physicalId !== undefined) await leave(thing, router, [one]);
    return done();
  },
};
