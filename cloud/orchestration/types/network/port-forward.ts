/** Port forwarding from a floating IP to a fixed IP. */
import { isList, isMap, textOf } from '../../template/value.ts';
import { entityType, resourceNotFoundFailure } from '../entity.ts';
import { inPlace, integer, lookupProperty, mandatory, oneOf, text } from '../schema.ts';
import type { Resource, ResourceAction, ResourceType } from '../type.ts';

const portNumber = { ...inPlace, constraints: [{ range: { min: 1, max: 65_535 } }] };

const byId = entityType({
  name: 'OS::Neutron::FloatingIPPortForward',
  entity: 'port_forwarding',
  named: false,
  path: ({ floating_ip: id = '' }) =>
    `/v2.0/floatingips/${encodeURIComponent(textOf(id))}/port_forwardings`,
  properties: {
    external_port: integer({ ...mandatory, ...portNumber }),
    floating_ip: text(mandatory),
    internal_ip_address: text({ ...mandatory, ...inPlace }),
    internal_port: lookupProperty('neutron.port', { ...mandatory, ...inPlace }),
    internal_port_number: integer(portNumber),
    protocol: oneOf(['tcp', 'udp', 'icmp', 'icmp6', 'sctp', 'dccp'], { ...mandatory, ...inPlace }),
  },
  attributes: {},
  body: ({ floating_ip: _, internal_port: port, internal_port_number: number, ...rest }) => ({
    ...rest,
    internal_port_id: port ?? null,
    internal_port: number ?? rest.external_port ?? null,
  }),
});

/** A template may name the floating IP by its address. Undefined if no floating IP has it. */
async function withId(resource: Resource): Promise<Resource | undefined> {
  const named = textOf(resource.properties.floating_ip ?? '');
  if (!/^[0-9.]+$/.test(named)) return resource;
  const path = `/v2.0/floatingips?floating_ip_address=${named}`;
  const all = (await resource.get('network', path))?.floatingips;
  const id = isList(all) ? all.find(isMap)?.id : undefined;
  if (id === undefined) return undefined;
  const value = { ...resource.properties, floating_ip: id };
  return Object.create(resource, { properties: { value } }) as Resource;
}

const existing =
  <T>(act: ((resource: Resource) => Promise<T>) | undefined, otherwise: T) =>
  async (resource: Resource): Promise<T> => {
    const known = await withId(resource);
    if (known === undefined) throw resourceNotFoundFailure('floating IP');
    return (await act?.(known)) ?? otherwise;
  };

const finished = { done: true };
const remove: ResourceAction = async (resource) =>
  byId.remove((await withId(resource)) ?? resource);

export const portForward: ResourceType = {
  ...byId,
  remove,
  create: existing(byId.create, finished),
  update: existing(byId.update, finished),
  check: existing(byId.check, finished),
  drift: existing(byId.drift, {}),
  show: existing(byId.show, undefined),
};
