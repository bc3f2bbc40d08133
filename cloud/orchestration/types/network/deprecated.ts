/** Deprecated network types that older templates still use. */
import { at, isList, isMap, mapAt, textOf } from '../../template/value.ts';
import type { ValueMap } from '../../template/value-types.ts';
import { refused } from '../entity.ts';
import { inPlace, lookupProperty, mandatory, text } from '../schema.ts';
import { done, type Resource, type ResourceType } from '../type.ts';
import { floatingIp } from './ports.ts';

const setGateway = async (resource: Resource, info: ValueMap | null) =>
  await resource.put('network', `/v2.0/routers/${resource.properties.router_id}`, {
    router: { external_gateway_info: info },
  });

export const routerGateway: ResourceType = {
  name: 'OS::Neutron::RouterGateway',
  link: 'shared',
  properties: {
    network: lookupProperty('neutron.network', { ...mandatory, formerly: ['network_id'] }),
    router_id: lookupProperty('neutron.router', mandatory),
  },
  attributes: {},
  create: async (resource) => {
    const { network = null, router_id: router } = resource.properties;
    await setGateway(resource, { network_id: network });
    return done({ physicalId: `${router}:${network}` });
  },
  remove: async (resource) => {
    if (resource.physicalId === undefined) return done();
    const answer = await resource.get('network', `/v2.0/routers/${resource.properties.router_id}`);
    const gateway = mapAt(answer, 'router')?.external_gateway_info;
    // Its replacement may have set another gateway.
    if (isMap(gateway) && gateway.network_id === resource.properties.network)
      await setGateway(resource, null);
    return done();
  },
};

export const novaFloatingIp: ResourceType = {
  ...floatingIp,
  name: 'OS::Nova::FloatingIP',
  properties: {
    floating_network: lookupProperty('neutron.network', { ...mandatory, formerly: ['pool'] }),
  },
  attributes: {
    ip: 'Allocated floating IP address.',
    pool: 'Pool from which floating IP is allocated.',
  },
  attribute: async (resource, name) => {
    const shown = (await floatingIp.show?.(resource)) ?? {};
    return at(shown, name === 'ip' ? 'floating_ip_address' : 'floating_network_id') ?? null;
  },
};

const setPort = async (resource: Resource, ip: string, port: string | null) =>
  await resource.put('network', `/v2.0/floatingips/${ip}`, { floatingip: { port_id: port } });

export const novaFloatingIpAssociation: ResourceType = {
  name: 'OS::Nova::FloatingIPAssociation',
  link: 'shared',
  properties: {
    floating_ip: text({ ...mandatory, ...inPlace }),
    server_id: lookupProperty('nova.server', { ...mandatory, ...inPlace }),
  },
  attributes: {},
  create: associate,
  update: associate,
  remove: async (resource) => {
    if (resource.physicalId === undefined) return done();
    const ip = textOf(resource.properties.floating_ip ?? '');
    const there = await resource.get('network', `/v2.0/floatingips/${ip}`);
    if (there !== undefined) await setPort(resource, ip, null);
    return done();
  },
};

async function associate(resource: Resource) {
  const { floating_ip: ip, server_id: server } = resource.properties;
  const answer = await resource.get('network', `/v2.0/ports?device_id=${server}`);
  const ports = answer && at(answer, 'ports');
  const first = isList(ports) ? ports[0] : undefined;
  if (!isMap(first)) throw refused('The server has no port. Attach it to a network first');
  await setPort(resource, textOf(ip ?? ''), textOf(first.id ?? ''));
  return done({ physicalId: resource.physicalName });
}
