/** Discovery routes: versions, providers, capabilities and availability zones. */
import type { Caller, Method, Route, View } from '#core/api';
import { route } from '../core.ts';
import { notImplemented } from '../failures.ts';
import { providerName } from '../model/attributes.ts';
import { ruleOf } from '../policies.ts';
import { ownProject } from './collection.ts';
import { listReply } from './listing.ts';

const minorMax = 27;

export const providers = [
  { name: 'octavia', description: 'OVN where it suffices and HAProxy otherwise (default)' },
  { name: 'ovn', description: 'The same as octavia' },
  { name: 'amphora', description: 'HAProxy for all listeners but UDP' },
  { name: 'amphorav2', description: 'The same as amphora' },
];

export const topologyCapability = {
  name: 'loadbalancer_topology',
  description: 'SINGLE for one HAProxy instance or ACTIVE_STANDBY for two on different hosts',
};

/** Kubernetes treats the last version in the list as the current one. */
export const versionsRoute = (): Route<Caller> =>
  route.get('/', {
    policy: 'public',
    handle: ({ baseUrl }) => {
      const versions = Array.from({ length: minorMax + 1 }, (_, minor) => ({
        id: `v2.${minor}`,
        status: minor === minorMax ? 'CURRENT' : 'SUPPORTED',
        links: [{ rel: 'self', href: `${baseUrl}/v2` }],
      }));
      return { body: { versions } };
    },
  });

const listing = (
  path: string,
  { rule, name, views = [] }: { rule: string; name: string; views?: readonly View[] },
): Route<Caller> =>
  route.get(`/lbaas/${path}`, {
    policy: ruleOf(rule, 'get_all'),
    target: ownProject,
    handle: (request) => {
      providerName(request.params.provider ?? 'octavia', 'provider');
      return listReply(request, name, views);
    },
  });

const absent = (method: Method, path: string, why: string): Route<Caller> =>
  route({
    method,
    path,
    policy: 'load-balancer:admin',
    handle: () => {
      throw notImplemented(why);
    },
  });

const noZones =
  'Availability zones of load balancers are not implemented. HAProxy instances are spread over all hosts.';
const noAgent =
  'This is not implemented for a single HAProxy instance. Use the statistics or the failover of its load balancer.';

export const discoveryRoutes = (): Route<Caller>[] => [
  listing('providers', { rule: 'provider', name: 'providers', views: providers }),
  listing('providers/:provider/flavor_capabilities', {
    rule: 'provider-flavor',
    name: 'flavor_capabilities',
    views: [topologyCapability],
  }),
  listing('providers/:provider/availability_zone_capabilities', {
    rule: 'provider-availability-zone',
    name: 'availability_zone_capabilities',
  }),
  listing('availabilityzones', { rule: 'availability-zone', name: 'availability_zones' }),
  listing('availabilityzoneprofiles', {
    rule: 'availability-zone-profile',
    name: 'availability_zone_profiles',
  }),
  absent('POST', '/lbaas/availabilityzones', noZones),
  absent('POST', '/lbaas/availabilityzoneprofiles', noZones),
  absent('PUT', '/octavia/amphorae/:amphora_id/config', noAgent),
  absent('GET', '/octavia/amphorae/:amphora_id/stats', noAgent),
  absent('DELETE', '/octavia/amphorae/:amphora_id', noAgent),
];
