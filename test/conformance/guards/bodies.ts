/** Request bodies that have no schema: actions, and bodies that handlers parse themselves. */

import { serverActions } from '../../../compute-hooks/resources/actions/index.ts';
import { volumeActions } from '../../../core/volume/resources/volume-actions.ts';
import { universalStub } from '../../coverage/render.ts';
import type { Ids } from './calls.ts';

export interface SampleRequest {
  readonly body?: unknown;
  /** For a request that only some microversions accept. */
  readonly version?: string;
  readonly type?: string;
}

const each = (...names: readonly string[]): SampleRequest[] =>
  names.map((name) => ({ body: { [name]: {} } }));
const limit = () => [{ body: { bandwidth_limit_rule: { max_kbps: 1 } } }];
const marking = () => [{ body: { dscp_marking_rule: { dscp_mark: 8 } } }];

const ofResource = (ids: Ids) => [{ body: { '=': { id: ids.resources } } }];

const restore = () => [{ body: { mode: 'revert', at: '2020-01-01T00:00:00Z' } }];

const ofAlarm = (ids: Ids) => [
  { body: { filter: JSON.stringify({ '=': { alarm_id: ids.alarms } }) } },
];

const requestsByRoute: Readonly<Record<string, (ids: Ids) => readonly SampleRequest[]>> = {
  'POST /v3/auth/second-factor/enrol': () => [
    { body: { user: { id: 'x', password: 'wrong' }, secret: 'A'.repeat(32), passcode: '1' } },
  ],
  'POST /compute/v2.1/servers/:server_id/action': () =>
    Object.entries(serverActions).map(([name, { until }]) => ({
      body: { [name]: null },
      ...(until === undefined ? {} : { version: `2.${until}` }),
    })),
  'POST /volume/v3/volumes/:volume_id/action': () =>
    each(...volumeActions(universalStub()).map(({ name }) => name)),
  'POST /volume/v3/snapshots/:snapshot_id/action': () =>
    each('os-reset_status', 'os-force_delete', 'os-unmanage', 'os-update_snapshot_status'),
  'POST /volume/v3/backups/:backup_id/action': () => each('os-reset_status', 'os-force_delete'),
  'POST /volume/v3/groups/action': (ids: Ids) => [
    { body: { 'create-from-src': { source_group_id: ids.volumes } } },
  ],
  'POST /volume/v3/consistencygroups/create_from_src': (ids: Ids) => [
    { body: { 'consistencygroup-from-src': { source_cgid: ids.volumes } } },
  ],
  'POST /volume/v3/groups/:group_id/action': () => each('delete', 'reset_status'),
  'PUT /compute/v2.1/servers/:server_id/os-volume_attachments/:volume_id': (ids: Ids) => [
    { body: { volumeAttachment: { volumeId: ids['given-volume'] } } },
  ],
  'PATCH /image/v2/images/:image_id': () => [
    {
      body: [{ op: 'replace', path: '/name', value: 'guards' }],
      type: 'application/openstack-images-v2.1-json-patch',
    },
  ],
  'PUT /network/v2.0/fwaas/firewall_policies/:id/insert_rule': (ids: Ids) => [
    { body: { firewall_rule_id: ids.firewall_rules } },
  ],
  'PUT /network/v2.0/fwaas/firewall_policies/:id/remove_rule': (ids: Ids) => [
    { body: { firewall_rule_id: ids.firewall_rules } },
  ],
  'PUT /network/v2.0/address-groups/:id/add_addresses': () => [
    { body: { address_group: { addresses: ['0.0.0.0/0'] } } },
  ],
  'PUT /network/v2.0/address-groups/:id/remove_addresses': () => [
    { body: { address_group: { addresses: ['192.0.2.0/24'] } } },
  ],
  'PUT /network/v2.0/subnetpools/:id/onboard_network_subnets': (ids: Ids) => [
    { body: { network_id: ids.networks } },
  ],
  'PUT /network/v2.0/subnetpools/:id/add_prefixes': () => [
    { body: { prefixes: ['10.65.0.0/16'] } },
  ],
  'PUT /network/v2.0/subnetpools/:id/remove_prefixes': () => [
    { body: { prefixes: ['10.64.0.0/16'] } },
  ],
  'PUT /network/v2.0/qos/policies/:policy_id/bandwidth_limit_rules/:id': limit,
  'PUT /network/v2.0/qos/policies/:policy_id/dscp_marking_rules/:id': marking,
  'PUT /network/v2.0/qos/alias_bandwidth_limit_rules/:id': limit,
  'PUT /network/v2.0/qos/alias_dscp_marking_rules/:id': marking,
  'POST /network/v2.0/qos/policies/:policy_id/bandwidth_limit_rules': limit,
  'POST /network/v2.0/qos/policies/:policy_id/dscp_marking_rules': marking,
  'POST /network/v2.0/flavors': () => [
    { body: { flavor: { name: 'guards', service_type: 'L3_ROUTER_NAT' } } },
  ],
  'POST /network/v2.0/flavors/:id/service_profiles': (ids: Ids) => [
    { body: { service_profile: { id: ids.networks } } },
  ],
  'POST /network/v2.0/floatingips/:floatingip_id/port_forwardings': (ids: Ids) => [
    {
      body: {
        port_forwarding: {
          protocol: 'tcp',
          external_port: 22,
          internal_port: 22,
          internal_port_id: ids.ports,
          internal_ip_address: '10.1.0.5',
        },
      },
    },
  ],
  'POST /image/v2/images/:image_id/import': () => [{ body: { method: { name: 'glance-direct' } } }],
  'POST /compute/v2.1/os-security-group-rules': (ids: Ids) => [
    {
      version: '2.35',
      body: {
        security_group_rule: {
          parent_group_id: ids['security-groups'],
          ip_protocol: 'tcp',
          from_port: 22,
          to_port: 22,
          cidr: '0.0.0.0/0',
        },
      },
    },
  ],
  'PUT /compute/v2.1/os-hosts/:host_name': () => [{ version: '2.42', body: { status: 'enable' } }],
  'PUT /network/v2.0/routers/:id/add_router_interface': (ids: Ids) => [
    { body: { subnet_id: ids.subnets } },
  ],
  'PUT /network/v2.0/routers/:id/remove_router_interface': (ids: Ids) => [
    { body: { subnet_id: ids.subnets } },
  ],
  'DELETE /metric/v1/resource/:resource_type': ofResource,
  'POST /metric/v1/search/resource/:resource_type': ofResource,
  'POST /metric/v1/aggregation/resource/:resource_type/metric/:metric_name': ofResource,
  'PUT /control/v1/buckets/:name/public-access': () => [{ body: { level: 'read' } }],
  'PUT /control/v1/buckets/:name/website': () => [{ body: { enabled: true } }],
  'POST /control/v1/buckets/:name/links': () => [
    { body: { object: 'a', expires_at: '2090-01-01T00:00:00Z' } },
  ],
  'POST /control/v1/buckets/:name/tasks': () => [
    { body: { action: 'delete', selection: [{ key: 'no-such-key' }] } },
  ],
  'POST /control/v1/buckets/:name/restore': restore,
  'POST /control/v1/buckets/:name/restore/preview': restore,
  'POST /metric/v1/metric': (ids: Ids) => [
    { body: { name: 'guards', archive_policy_name: 'low', resource_id: ids.resources } },
  ],
  'POST /metric/v1/aggregation/metric': (ids: Ids) => [{ body: [ids.metric] }],
  'POST /metric/v1/aggregates': (ids: Ids) => [
    { body: { operations: ['metric', ids.metric, 'mean'] } },
  ],
  'POST /metric/v1/batch/metrics/measures': (ids: Ids) => [
    { body: { [ids.metric ?? '']: [{ timestamp: 1, value: 1 }] } },
  ],
  'POST /metric/v1/batch/resources/metrics/measures': (ids: Ids) => [
    { body: { [ids.resources ?? '']: { guards: [{ timestamp: 1, value: 1 }] } } },
  ],
  'PUT /load-balancer/v2/lbaas/listeners/:listener_id': (ids: Ids) => [
    { body: { listener: { default_pool_id: ids.pools } } },
  ],
  'PUT /load-balancer/v2/lbaas/l7policies/:l7policy_id': (ids: Ids) => [
    { body: { l7policy: { redirect_pool_id: ids.pools } } },
  ],
  'PUT /load-balancer/v2/lbaas/pools/:pool_id/members': (ids: Ids) => [
    { body: { members: [{ subnet_id: ids.subnets, address: '10.1.0.201', protocol_port: 80 }] } },
  ],
  'PUT /alarming/v2/alarms/:alarm_id': () => [
    { body: { name: 'guards', type: 'event', event_rule: {} } },
  ],
  'PUT /alarming/v2/alarms/:alarm_id/state': () => [{ body: '"ok"' }],
  'POST /alarming/v2/query/alarms': ofAlarm,
  'POST /alarming/v2/query/alarms/history': ofAlarm,
  'PATCH /metric/v1/resource_type/:resource_type': () => [
    {
      body: [{ op: 'add', path: '/attributes/guards', value: { type: 'bool', required: false } }],
      type: 'application/json-patch+json',
    },
  ],
};

/** The volume service has each route at two paths, with and without the project. */
export const explicitRequestsAt = (name: string) =>
  requestsByRoute[name.replace('/v3/:project_id/', '/v3/')];
