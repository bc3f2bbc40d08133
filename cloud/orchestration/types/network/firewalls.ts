/** Heat's FWaaS v1 types. A firewall becomes a group with one policy in both directions. */
import { at, isList, isMap, textOf } from '../../template/value.ts';
import type { ValueMap } from '../../template/value-types.ts';
import { type Entity, entityType, valueSpecs } from '../entity.ts';
import { boolean, inPlace, list, mandatory, oneOf, text } from '../schema.ts';
import type { Resource, ResourceType } from '../type.ts';

const common = {
  name: text(inPlace),
  description: text(inPlace),
  shared: boolean({ ...inPlace, default: false }),
};
const selectors = [
  'source_ip_address',
  'destination_ip_address',
  'source_port',
  'destination_port',
];
const groups = '/v2.0/fwaas/firewall_groups';

function firewallType(
  declared: Omit<Entity, 'attributes'>,
  shown: readonly string[] = [],
): ResourceType {
  const properties = { ...common, ...declared.properties };
  const fields = [...Object.keys(properties), ...shown, 'tenant_id'].filter(
    (one) => one !== 'value_specs',
  );
  return entityType({
    ...declared,
    properties,
    attributes: Object.fromEntries(
      fields.map((one) => [one, `The ${one} of the ${declared.entity}.`]),
    ),
    cleared: { description: '', ...declared.cleared },
  });
}

async function groupOf(resource: Resource, id = resource.physicalId): Promise<ValueMap> {
  const answer = await resource.get('network', `${groups}/${id}`);
  return isMap(answer?.firewall_group) ? answer.firewall_group : {};
}

async function setPorts(
  resource: Resource,
  id: string | undefined,
  ports: string[],
): Promise<void> {
  await resource.put('network', `${groups}/${id}`, { firewall_group: { ports } });
}

/** Without `value_specs.ports`, uses the interfaces of `router_ids` or of all project routers. */
async function attachToRouters(resource: Resource, id: string): Promise<void> {
  const { value_specs } = resource.properties;
  const specs = isMap(value_specs) ? value_specs : {};
  if (specs.ports !== undefined) return;
  const routers = specs.router_ids === undefined ? undefined : [specs.router_ids].flat();
  const path = `/v2.0/ports?device_owner=network:router_interface&project_id=${(await groupOf(resource, id)).project_id}`;
  const { ports = [] } = (await resource.get('network', path)) ?? {};
  const chosen = (isList(ports) ? ports : [])
    .filter(isMap)
    .filter((port) => routers?.includes(port.device_id ?? '') ?? true);
  await setPorts(
    resource,
    id,
    chosen.map((port) => textOf(port.id ?? '')),
  );
}

export const firewallTypes: readonly ResourceType[] = [
  firewallType(
    {
      name: 'OS::Neutron::FirewallRule',
      entity: 'firewall_rule',
      path: '/v2.0/fwaas/firewall_rules',
      properties: {
        ...Object.fromEntries(selectors.map((name) => [name, text(inPlace)])),
        protocol: oneOf(['tcp', 'udp', 'icmp', 'any'], { ...inPlace, default: 'any' }),
        ip_version: oneOf(['4', '6'], { ...inPlace, default: '4' }),
        action: oneOf(['allow', 'deny', 'reject'], { ...inPlace, default: 'deny' }),
        enabled: boolean({ ...inPlace, default: true }),
      },
      cleared: Object.fromEntries(selectors.map((name) => [name, null])),
      body: (values) => ({
        ...values,
        ...(values.protocol === 'any' && { protocol: null }),
        ...(values.ip_version !== undefined && { ip_version: Number(values.ip_version) }),
      }),
    },
    ['firewall_policy_id'],
  ),
  firewallType({
    name: 'OS::Neutron::FirewallPolicy',
    entity: 'firewall_policy',
    path: '/v2.0/fwaas/firewall_policies',
    properties: {
      audited: boolean({ ...inPlace, default: false }),
      firewall_rules: list(text(), inPlace),
    },
    cleared: { firewall_rules: [] },
    body: (values) => values,
  }),
  firewallType(
    {
      name: 'OS::Neutron::Firewall',
      entity: 'firewall_group',
      path: groups,
      properties: {
        ...valueSpecs,
        admin_state_up: boolean({ ...inPlace, default: true }),
        firewall_policy_id: text({ ...mandatory, ...inPlace }),
      },
      ownSpecs: ['router_ids'],
      body: ({ firewall_policy_id: id, ...rest }) => ({
        ...rest,
        ...(id !== undefined && { ingress_firewall_policy_id: id, egress_firewall_policy_id: id }),
      }),
      attribute: async (resource, name) =>
        at(await groupOf(resource), name.replace(/^firewall_policy_id$/, 'ingress_$&')) ?? null,
      after: attachToRouters,
      leave: async (resource) => {
        if ((await groupOf(resource)).id !== undefined)
          await setPorts(resource, resource.physicalId, []);
      },
    },
    ['status'],
  ),
];
