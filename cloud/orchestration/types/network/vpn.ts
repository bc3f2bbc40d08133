/** VPNaaS. The network service checks the names of algorithms. */
import { entityType } from '../entity.ts';
import {
  boolean,
  inPlace,
  integer,
  list,
  lookupProperty,
  mandatory,
  map,
  oneOf,
  type Property,
  type Schema,
  text,
} from '../schema.ts';
import type { ResourceType } from '../type.ts';

const common = { name: text(inPlace), description: text(inPlace) };
const adminState = { admin_state_up: boolean({ ...inPlace, default: true }) };

const suite = (more: Pick<Property, 'updates'>): Schema => ({
  auth_algorithm: text({ ...more, default: 'sha1' }),
  encryption_algorithm: text({ ...more, default: 'aes-128' }),
  pfs: text({ ...more, default: 'group5' }),
  lifetime: map(
    { units: oneOf(['seconds'], { default: 'seconds' }), value: integer({ default: 3_600 }) },
    more,
  ),
});

const fieldOf = (property: string): string => property.replace(/^(router|subnet)$/, '$1_id');

interface VpnType {
  readonly name: string;
  readonly entity: string;
  readonly path: string;
  readonly properties: Schema;
  readonly shown?: readonly string[];
}

function vpnType({ name, entity, path, properties, shown = [] }: VpnType): ResourceType {
  const fields = [...Object.keys({ ...common, ...properties }).map(fieldOf), ...shown, 'tenant_id'];
  return entityType({
    name: `OS::Neutron::${name}`,
    entity,
    path: `/v2.0/vpn/${path}`,
    properties: { ...common, ...properties },
    attributes: Object.fromEntries(
      fields.map((field) => [field, `The ${field} of the ${entity}.`]),
    ),
    cleared: { description: '' },
    body: (values) =>
      Object.fromEntries(Object.entries(values).map(([key, value]) => [fieldOf(key), value])),
  });
}

export const vpnTypes: readonly ResourceType[] = [
  vpnType({
    name: 'IKEPolicy',
    entity: 'ikepolicy',
    path: 'ikepolicies',
    properties: {
      ...suite(inPlace),
      ike_version: oneOf(['v1', 'v2'], { ...inPlace, default: 'v1' }),
      phase1_negotiation_mode: oneOf(['main'], { default: 'main' }),
    },
  }),
  vpnType({
    name: 'IPsecPolicy',
    entity: 'ipsecpolicy',
    path: 'ipsecpolicies',
    properties: {
      ...suite({}),
      transform_protocol: oneOf(['esp'], { default: 'esp' }),
      encapsulation_mode: oneOf(['tunnel'], { default: 'tunnel' }),
    },
  }),
  vpnType({
    name: 'VPNService',
    entity: 'vpnservice',
    path: 'vpnservices',
    properties: {
      ...adminState,
      router: lookupProperty('neutron.router', { ...mandatory, formerly: ['router_id'] }),
      subnet: lookupProperty('neutron.subnet', { ...mandatory, formerly: ['subnet_id'] }),
    },
    shown: ['status', 'external_v4_ip'],
  }),
  vpnType({
    name: 'IPsecSiteConnection',
    entity: 'ipsec_site_connection',
    path: 'ipsec-site-connections',
    properties: {
      ...adminState,
      vpnservice_id: text(mandatory),
      ikepolicy_id: text(mandatory),
      ipsecpolicy_id: text(mandatory),
      peer_address: text(mandatory),
      peer_id: text(mandatory),
      peer_cidrs: list(text(), mandatory),
      psk: text(mandatory),
      mtu: integer({ default: 1_500 }),
      initiator: oneOf(['bi-directional', 'response-only'], { default: 'bi-directional' }),
      dpd: map({
        // Heat calls it `actions`.
        action: oneOf(['clear', 'disabled', 'hold', 'restart', 'restart-by-peer'], {
          default: 'hold',
          formerly: ['actions'],
        }),
        interval: integer({ default: 30 }),
        timeout: integer({ default: 120 }),
      }),
    },
    shown: ['status', 'auth_mode', 'route_mode'],
  }),
];
