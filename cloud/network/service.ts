/** The network service's HTTP API: routes, policy and error format. */

import {
  apiService,
  type Caller,
  type MountableService,
  Policy,
  type RequestLine,
  type Route,
} from '#core/api';
import type { NetworkCore } from './core.ts';
import { exceptionNameOf, networkFailures } from './failures.ts';
import { firewallGroups } from './firewalls/groups.ts';
import { firewallPolicies, firewallPolicyActions } from './firewalls/policies.ts';
import { firewallRules } from './firewalls/rules.ts';
import type { Kind } from './model/documents.ts';
import type { Resource } from './model/resource.ts';
import { resourceRoutes } from './model/routes.ts';
import { tagRoutes } from './model/tags.ts';
import { networkRules } from './policies.ts';
import { addressGroupActions, addressGroups } from './resources/address-groups.ts';
import { topologyRoutes } from './resources/auto-topology.ts';
import { availabilityRoutes } from './resources/availability.ts';
import { discoveryRoutes } from './resources/discovery.ts';
import { flavorActions, flavors, serviceProfiles } from './resources/flavors.ts';
import { floatingIps } from './resources/floating-ips.ts';
import { networks } from './resources/networks.ts';
import { portForwardings } from './resources/port-forwardings.ts';
import { ports } from './resources/ports/ports.ts';
import { qosPolicies, qosRoutes } from './resources/qos.ts';
import { quotaRoutes } from './resources/quotas.ts';
import { rbacPolicies } from './resources/rbac-policies.ts';
import { routerActions } from './resources/routers/actions.ts';
import { routers } from './resources/routers/routers.ts';
import { securityGroupRules } from './resources/security-group-rules.ts';
import { securityGroups } from './resources/security-groups.ts';
import { onboardRoute } from './resources/subnet-onboarding.ts';
import { addressScopes, subnetPoolActions, subnetPools } from './resources/subnet-pools.ts';
import { subnets } from './resources/subnets.ts';
import { trunkActions, trunks } from './resources/trunks.ts';
import { unimplementedRoutes } from './resources/unimplemented.ts';
import { cryptoPolicies } from './resources/vpn/crypto-policies.ts';
import { endpointGroups } from './resources/vpn/endpoint-groups.ts';
import { remoteUsers } from './resources/vpn/remote-users.ts';
import { vpnServices } from './resources/vpn/services.ts';
import { siteConnections } from './resources/vpn/site-connections.ts';
import { tapAlerts } from './taps/alerts.ts';
import { tapFlows, tapServices } from './taps/resources.ts';

export type Authenticate = (token: string, line: RequestLine) => Promise<Caller | undefined>;

export type ResourceSummary = Pick<Resource, 'path' | 'member' | 'attributes'>;

export function networkResources(core: NetworkCore): readonly ResourceSummary[] {
  const resources: ResourceSummary[] = [];
  eachResource(
    core,
    (resource) => resources.push(resource),
    (resource) => resources.push(resource),
  );
  return resources;
}

type Taker = <K extends Kind>(resource: Resource<K>) => unknown;

function eachResource(core: NetworkCore, tagged: Taker, plain: Taker): void {
  tagged(networks(core));
  tagged(subnets(core));
  tagged(ports(core));
  tagged(routers(core));
  tagged(floatingIps(core));
  tagged(securityGroups(core));
  tagged(securityGroupRules(core));
  tagged(subnetPools(core));
  tagged(addressScopes(core));
  tagged(addressGroups(core));
  tagged(trunks(core));
  tagged(qosPolicies(core));
  plain(portForwardings(core));
  plain(cryptoPolicies(core, 'ikepolicy'));
  plain(cryptoPolicies(core, 'ipsecpolicy'));
  plain(endpointGroups(core));
  plain(vpnServices(core));
  plain(siteConnections(core));
  plain(remoteUsers(core));
  plain(firewallRules(core));
  plain(firewallPolicies(core));
  plain(firewallGroups(core));
  plain(tapServices(core));
  plain(tapFlows(core));
  plain(tapAlerts);
  plain(flavors(core));
  plain(serviceProfiles(core));
  plain(rbacPolicies(core));
}

export function networkRoutes(core: NetworkCore): Route<Caller>[] {
  const routes: Route<Caller>[] = [];
  eachResource(
    core,
    (resource) => routes.push(...resourceRoutes(core, resource), ...tagRoutes(core, resource)),
    (resource) => routes.push(...resourceRoutes(core, resource)),
  );
  // Tags of QoS policies are also served under `/v2.0/policies`.
  routes.push(...tagRoutes(core, { ...qosPolicies(core), path: '/v2.0/policies' }));
  return [
    ...discoveryRoutes(core),
    ...routes,
    ...flavorActions(core),
    ...firewallPolicyActions(core),
    ...routerActions(core),
    ...addressGroupActions(core),
    ...subnetPoolActions(core),
    onboardRoute(core),
    ...trunkActions(core),
    ...qosRoutes(core),
    ...quotaRoutes(core),
    ...availabilityRoutes(core),
    ...topologyRoutes(core),
    ...unimplementedRoutes(),
  ];
}

export function networkService(core: NetworkCore, authenticate: Authenticate): MountableService {
  return apiService<Caller>({
    name: 'network',
    dialect: {
      failures: networkFailures,
      body: ({ message, code }) => ({
        NeutronError: { type: exceptionNameOf(code), message, detail: '' },
      }),
    },
    policy: new Policy(networkRules),
    routes: networkRoutes(core),
    headers: {},
    authenticate,
  });
}
