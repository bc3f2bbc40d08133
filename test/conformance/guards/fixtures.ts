/** The requests that create a team's resources, in order, with the path segment of each ID. */

import type { Ids, Json } from './calls.ts';
import { plantedSecret } from './stack.ts';

export interface FixtureContext {
  readonly ids: Ids;
  readonly name: string;
  readonly projectId: string;
  readonly userId: string;
}

export interface Fixture {
  /** `:word` is the ID of an earlier resource. */
  readonly path: string;
  /** The key that wraps the fields, or '' for none. */
  readonly member: string;
  /** The segment before its id in paths. */
  readonly key: string;
  readonly fields: (making: FixtureContext) => Json;
  /** The path to poll until the creation has finished. */
  readonly settle?: (ids: Ids) => string;
}

/** Whether this route creates the fixture. Volume routes exist with and without the project. */
export function isCreatedBy(one: Fixture, path: string): boolean {
  const plain = (text: string) =>
    text.replace(/^(\/volume\/v3)\/:\w+\//, '$1/').replaceAll(/:\w+/g, ':');
  return plain(one.path) === plain(path);
}

const fixture = (
  path: string,
  member: string,
  fields: Fixture['fields'] = ({ name }) => ({ name }),
  more: Partial<Fixture> = {},
): Fixture => ({ path, member, fields, key: path.split('/').at(-1) ?? '', ...more });

const network = '/network/v2.0';
const volume = '/volume/v3/:projects';
const compute = '/compute/v2.1';
const lbaas = '/load-balancer/v2/lbaas';
const secret = '/key-manager/v1';
const publicKey =
  'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAINtzfvbxsenGSpEVGam9isK/tKT8Az0XhP93vXcY1mEA guards';
const volumeNamed = ({ name }: FixtureContext): Json => ({ name, size: 1 });

export const fixtures: readonly Fixture[] = [
  fixture(`${network}/networks`, 'network'),
  fixture(`${network}/subnets`, 'subnet', ({ name, ids }) => ({
    name,
    network_id: ids.networks,
    ip_version: 4,
    cidr: '10.1.0.0/24',
  })),
  fixture(`${network}/security-groups`, 'security_group'),
  fixture(`${network}/security-group-rules`, 'security_group_rule', ({ ids, name }) => ({
    security_group_id: ids['security-groups'],
    direction: 'ingress',
    protocol: 'tcp',
    port_range_min: 22,
    port_range_max: 22,
    description: name,
  })),
  fixture(`${network}/ports`, 'port', ({ name, ids }) => ({ name, network_id: ids.networks }), {
    key: 'trunk-port',
  }),
  fixture(`${network}/trunks`, 'trunk', ({ name, ids }) => ({ name, port_id: ids['trunk-port'] })),
  fixture(`${network}/ports`, 'port', ({ name, ids }) => ({ name, network_id: ids.networks })),
  fixture(`${network}/routers`, 'router'),
  fixture(
    `${network}/routers`,
    'router',
    ({ name, ids }) => ({ name, external_gateway_info: { network_id: ids.external } }),
    { key: 'vpn-router' },
  ),
  fixture(
    `${network}/ports`,
    'port',
    ({ name, ids }) => ({
      name,
      network_id: ids.networks,
      device_id: ids['vpn-router'],
      device_owner: 'network:router_interface',
    }),
    { key: 'vpn-interface' },
  ),
  fixture(`${network}/fwaas/firewall_rules`, 'firewall_rule'),
  fixture(`${network}/fwaas/firewall_policies`, 'firewall_policy', ({ name, ids }) => ({
    name,
    firewall_rules: [ids.firewall_rules],
  })),
  fixture(`${network}/fwaas/firewall_groups`, 'firewall_group', ({ name, ids }) => ({
    name,
    ingress_firewall_policy_id: ids.firewall_policies,
  })),
  fixture(`${network}/taas/tap_services`, 'tap_service', ({ name, ids }) => ({
    name,
    port_id: ids['trunk-port'],
  })),
  fixture(`${network}/taas/tap_flows`, 'tap_flow', ({ name, ids }) => ({
    name,
    tap_service_id: ids.tap_services,
    source_port: ids.ports,
    direction: 'BOTH',
  })),
  fixture(`${network}/vpn/ikepolicies`, 'ikepolicy'),
  fixture(`${network}/vpn/ipsecpolicies`, 'ipsecpolicy'),
  fixture(`${network}/vpn/endpoint-groups`, 'endpoint_group', ({ name, ids }) => ({
    name,
    type: 'subnet',
    endpoints: [ids.subnets],
  })),
  fixture(`${network}/vpn/vpnservices`, 'vpnservice', ({ name, ids }) => ({
    name,
    router_id: ids['vpn-router'],
    subnet_id: ids.subnets,
  })),
  fixture(`${network}/vpn/ipsec-site-connections`, 'ipsec_site_connection', ({ name, ids }) => ({
    name,
    vpnservice_id: ids.vpnservices,
    ikepolicy_id: ids.ikepolicies,
    ipsecpolicy_id: ids.ipsecpolicies,
    peer_address: '192.0.2.1',
    peer_id: 'office',
    peer_cidrs: ['192.168.50.0/24'],
    initiator: 'response-only',
    psk: plantedSecret,
  })),
  fixture(`${network}/vpn/remote-users`, 'remote_user', ({ name, ids }) => ({
    name,
    router_id: ids['vpn-router'],
  })),
  fixture(`${network}/subnetpools`, 'subnetpool', ({ name }) => ({
    name,
    prefixes: ['10.64.0.0/16'],
    default_prefixlen: 24,
  })),
  fixture(`${network}/address-scopes`, 'address_scope', ({ name }) => ({ name, ip_version: 4 })),
  fixture(`${network}/address-groups`, 'address_group', ({ name }) => ({
    name,
    addresses: ['192.0.2.0/24'],
  })),
  fixture(`${network}/floatingips`, 'floatingip', ({ name, ids }) => ({
    description: name,
    floating_network_id: ids.external,
  })),
  fixture(`${network}/rbac-policies`, 'rbac_policy', ({ ids }) => ({
    object_type: 'network',
    object_id: ids.networks,
    action: 'access_as_shared',
    target_tenant: ids.nobody,
  })),
  fixture(`${volume}/volumes`, 'volume', volumeNamed, {
    key: 'given-volume',
    settle: (ids) => `/volume/v3/${ids.projects}/volumes/${ids['given-volume']}`,
  }),
  fixture(`${volume}/volume-transfers`, 'transfer', ({ name, ids }) => ({
    name,
    volume_id: ids['given-volume'],
  })),
  fixture(`${volume}/volumes`, 'volume', volumeNamed, {
    settle: (ids) => `/volume/v3/${ids.projects}/volumes/${ids.volumes}`,
  }),
  fixture(
    `${volume}/snapshots`,
    'snapshot',
    ({ name, ids }) => ({ name, volume_id: ids.volumes }),
    {
      settle: (ids) => `/volume/v3/${ids.projects}/snapshots/${ids.snapshots}`,
    },
  ),
  fixture(`${volume}/shares`, 'share', ({ name }) => ({ name, size: 1, smb: false }), {
    settle: (ids) => `/volume/v3/${ids.projects}/shares/${ids.shares}`,
  }),
  fixture(`${volume}/backups`, 'backup', ({ name, ids }) => ({ name, volume_id: ids.volumes }), {
    settle: (ids) => `/volume/v3/${ids.projects}/backups/${ids.backups}`,
  }),
  fixture('/image/v2/images', '', ({ name }) => ({
    name,
    container_format: 'bare',
    disk_format: 'raw',
  })),
  fixture(`${compute}/os-keypairs`, 'keypair', ({ name }) => ({ name, public_key: publicKey })),
  fixture(`${compute}/os-server-groups`, 'server_group', ({ name }) => ({
    name,
    policy: 'affinity',
  })),
  fixture(
    `${compute}/servers`,
    'server',
    ({ name, ids }) => ({
      name,
      imageRef: ids.bootable,
      flavorRef: '1',
      networks: 'none',
      metadata: { word: name },
    }),
    { settle: (ids) => `/compute/v2.1/servers/${ids.servers}` },
  ),
  fixture(`${secret}/secrets`, '', ({ name }) => ({
    name,
    payload: `${name} ${plantedSecret}`,
    payload_content_type: 'text/plain',
  })),
  fixture(`${secret}/containers`, '', ({ name }) => ({ name, type: 'generic', secret_refs: [] })),
  fixture(`${secret}/orders`, '', ({ name }) => ({
    type: 'key',
    meta: { name, algorithm: 'aes', bit_length: 256, mode: 'cbc' },
  })),
  fixture('/metric/v1/metric', '', ({ name }) => ({ name, archive_policy_name: 'low' })),
  fixture(
    '/metric/v1/resource/generic',
    '',
    ({ name, projectId }) => ({ id: name, project_id: projectId }),
    { key: 'resources' },
  ),
  fixture(`${lbaas}/loadbalancers`, 'loadbalancer', ({ name, ids }) => ({
    name,
    vip_subnet_id: ids.subnets,
  })),
  fixture(`${lbaas}/listeners`, 'listener', ({ name, ids }) => ({
    name,
    loadbalancer_id: ids.loadbalancers,
    protocol: 'HTTP',
    protocol_port: 80,
  })),
  fixture(`${lbaas}/pools`, 'pool', ({ name, ids }) => ({
    name,
    listener_id: ids.listeners,
    protocol: 'HTTP',
    lb_algorithm: 'ROUND_ROBIN',
  })),
  fixture(
    `${lbaas}/pools/:pools/members`,
    'member',
    ({ name, ids }) => ({ name, subnet_id: ids.subnets, address: '10.1.0.200', protocol_port: 80 }),
    { key: ':member_id' },
  ),
  fixture(`${lbaas}/healthmonitors`, 'healthmonitor', ({ name, ids }) => ({
    name,
    pool_id: ids.pools,
    type: 'TCP',
    delay: 5,
    timeout: 5,
    max_retries: 1,
  })),
  fixture(`${lbaas}/l7policies`, 'l7policy', ({ name, ids }) => ({
    name,
    listener_id: ids.listeners,
    action: 'REJECT',
  })),
  fixture(
    `${lbaas}/l7policies/:l7policies/rules`,
    'rule',
    ({ name }) => ({ type: 'PATH', compare_type: 'CONTAINS', value: name }),
    { key: ':l7rule_id' },
  ),
  fixture('/alarming/v2/alarms', '', ({ name }) => ({
    name,
    type: 'event',
    event_rule: {},
    enabled: false,
    alarm_actions: [`https://hooks.invalid/${plantedSecret}`],
  })),
  fixture('/v3/credentials', 'credential', ({ name, userId, projectId }) => ({
    type: 'cert',
    blob: `${name} ${plantedSecret}`,
    user_id: userId,
    project_id: projectId,
  })),
  fixture('/v3/users/:users/credentials/OS-EC2', '', ({ projectId }) => ({ tenant_id: projectId })),
  fixture('/v3/users/:users/application_credentials', 'application_credential'),
  fixture('/v3/OS-TRUST/trusts', 'trust', ({ ids, userId, projectId }) => ({
    trustor_user_id: userId,
    trustee_user_id: ids.trustee,
    project_id: projectId,
    impersonation: false,
    roles: [{ name: 'member' }],
  })),
];
