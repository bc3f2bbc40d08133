/** Tap-as-a-service. */
import { entityType } from '../entity.ts';
import { found, inPlace, needed, oneOf, type Schema, text } from '../schema.ts';
import type { ResourceType } from '../type.ts';

/** `fields` has the API's names of properties, where they differ. */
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
  tapType('Service', { port: found('neutron.port', needed) }, { port: 'port_id' }),
  tapType(
    'Flow',
    {
      port: found('neutron.port', needed),
      tap_service: found('neutron.taas.tap_service', needed),
      direction: oneOf(['IN', 'OUT', 'BOTH'], { default: 'BOTH' }),
      vlan_filter: text(),
    },
    { port: 'source_port', tap_service: 'tap_service_id' },
  ),
];
