/** Tap-as-a-service. */
import { entityType } from '../entity.ts';
import { inPlace, lookupProperty, mandatory, oneOf, type Schema, text } from '../schema.ts';
import type { ResourceType } from '../type.ts';

const tapType = (
  kind: 'Service' | 'Flow',
  properties: Schema,
  fields: Readonly<Record<string, string>>,
): ResourceType =>
  entityType({
    name: `OS::Neutron::TaaS::Tap${kind}`,
    entity: `tap_${kind.toLowerCase()}`,
    path: `/v2.0/taas/tap_${kind.toLowerCase()}s`,
    properties: { name: text(inPlace), description: text(inPlace), ...properties },
    attributes: {},
    cleared: { description: '' },
    body: (values) =>
      Object.fromEntries(Object.entries(values).map(([key, value]) => [fields[key] ?? key, value])),
  });

export const tapTypes: readonly ResourceType[] = [
  tapType('Service', { port: lookupProperty('neutron.port', mandatory) }, { port: 'port_id' }),
  tapType(
    'Flow',
    {
      port: lookupProperty('neutron.port', mandatory),
      tap_service: lookupProperty('neutron.taas.tap_service', mandatory),
      direction: oneOf(['IN', 'OUT', 'BOTH'], { default: 'BOTH' }),
      vlan_filter: text(),
    },
    { port: 'source_port', tap_service: 'tap_service_id' },
  ),
];
