/** The public interface of the load balancer service. */

import { proxyKind } from '#cloud/network';
import {
  type ApiService,
  apiService,
  type Caller,
  type MountableService,
  Policy,
  type Route,
  type ServiceParts,
} from '#core/api';
import { unlimited } from '#core/quotas';
import type { BalancerSettings } from '#core/schemas/balancer/settings';
import { BalancerCore, type BalancerDependencies } from './core.ts';
import { balancerDialect } from './failures.ts';
import { proxyHooks } from './forwarding/declaration.ts';
import { kinds } from './model/tree.ts';
import { balancerRules } from './policies.ts';
import { amphoraRoutes } from './resources/amphorae.ts';
import { balancerRoutes } from './resources/balancers.ts';
import { discoveryRoutes, versionsRoute } from './resources/discovery.ts';
import { flavorRoutes } from './resources/flavors.ts';
import { childRoutes } from './resources/parts.ts';
import { quotaRoutes } from './resources/quotas.ts';

export interface BalancersOptions
  extends ServiceParts,
    BalancerDependencies,
    Pick<ApiService<Caller>, 'authenticate'> {
  readonly settings: BalancerSettings;
}

export interface Balancers {
  readonly service: MountableService;
  close(): Promise<void>;
}

export function balancerApiRoutes(
  core: BalancerCore,
  prefixes: readonly string[] = ['/v2'],
): Route<Caller>[] {
  const routes = [
    ...balancerRoutes(core),
    ...childRoutes(core),
    ...flavorRoutes(core),
    ...quotaRoutes(core),
    ...amphoraRoutes(core),
    ...discoveryRoutes(),
  ];
  return [
    versionsRoute(),
    ...prefixes.flatMap((prefix) =>
      routes.map((one) => ({ ...one, path: `${prefix}${one.path}` })),
    ),
  ];
}

export function createBalancers(options: BalancersOptions): Balancers {
  const { quotas, networks, settings, authenticate } = options;
  const core = new BalancerCore(options);
  quotas.add(
    kinds.map((kind) => ({
      resource: `balancer.${kind}`,
      defaultLimit: kind === 'loadbalancer' ? settings.balancersPerProject : unlimited,
    })),
  );
  networks.functions.register(proxyKind, proxyHooks(core));
  return {
    service: apiService<Caller>({
      name: 'balancer',
      dialect: balancerDialect,
      policy: new Policy(balancerRules),
      routes: balancerApiRoutes(core, ['/v2', '/v2.0']),
      headers: {},
      authenticate,
    }),
    close: () => core.traffic.store(),
  };
}
