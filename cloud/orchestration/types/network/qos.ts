/** QoS policies and their rules. */
import { at, textOf } from '../../template/value.ts';
import type { ValueMap } from '../../template/value-types.ts';
import { entityType } from '../entity.ts';
import {
  boolean,
  inPlace,
  integer,
  lookupProperty,
  mandatory,
  oneOf,
  type Schema,
  text,
} from '../schema.ts';
import type { ResourceType } from '../type.ts';

export const qosPolicy = entityType({
  name: 'OS::Neutron::QoSPolicy',
  entity: 'policy',
  path: '/v2.0/qos/policies',
  properties: {
    description: text(inPlace),
    name: text(inPlace),
    shared: boolean({ ...inPlace, default: false }),
    tenant_id: text(),
  },
  attributes: { rules: 'A list of all rules for the QoS policy.' },
  body: (properties) => properties,
});

const kbps = { constraints: [{ range: { min: 0 } }] };

const ruleType = (name: string, kind: string, properties: Schema): ResourceType =>
  entityType({
    name: `OS::Neutron::${name}`,
    entity: `${kind}_rule`,
    named: false,
    attributes: {},
    path: (values: ValueMap) =>
      `/v2.0/qos/policies/${textOf(at(values, 'policy') ?? '')}/${kind}_rules`,
    properties: {
      ...properties,
      policy: lookupProperty('neutron.qos_policy', mandatory),
      tenant_id: text(),
    },
    body: ({ policy: _, ...rule }) => rule,
  });

const direction = oneOf(['egress', 'ingress'], { ...inPlace, default: 'egress' });
const marks = [0, 8, 10, 12, 14, 16, 18, 20, 22, 24, 26, 28, 30, 32, 34, 36, 38, 40, 46, 48, 56];

export const qosRules: readonly ResourceType[] = [
  ruleType('QoSBandwidthLimitRule', 'bandwidth_limit', {
    direction,
    max_burst_kbps: integer({ ...inPlace, ...kbps, default: 0 }),
    max_kbps: integer({ ...mandatory, ...inPlace, ...kbps }),
  }),
  ruleType('QoSDscpMarkingRule', 'dscp_marking', {
    dscp_mark: integer({ ...mandatory, ...inPlace, constraints: [{ allowed_values: marks }] }),
  }),
  ruleType('QoSMinimumBandwidthRule', 'minimum_bandwidth', {
    direction,
    min_kbps: integer({ ...mandatory, ...inPlace, ...kbps }),
  }),
];
