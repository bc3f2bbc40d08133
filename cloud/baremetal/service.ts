/** The bare-metal HTTP API. */
import { type ApiService, apiService, type Caller, type MountableService, Policy } from '#core/api';
import type { BareMetalCore } from './core.ts';
import { bareMetalDialect } from './failures.ts';
import { absentRoutes, discoveryRoutes, versions } from './resources/discovery.ts';
import { nodeRoutes } from './resources/nodes.ts';
import { portRoutes } from './resources/ports.ts';
import type { Routes } from './resources/requests.ts';
import { managementRoutes, stateRoutes } from './resources/states.ts';
import { traitRoutes } from './resources/traits.ts';
import { vifRoutes } from './resources/vifs.ts';

export type Authenticate = ApiService<Caller>['authenticate'];

export const bareMetalApiRoutes = (core: BareMetalCore): Routes => [
  ...discoveryRoutes(),
  ...nodeRoutes(core),
  ...stateRoutes(core),
  ...managementRoutes(core),
  ...traitRoutes(core),
  ...vifRoutes(core),
  ...portRoutes(core),
  ...absentRoutes(),
];

export function bareMetalService(
  core: BareMetalCore,
  authenticate: Authenticate,
): MountableService {
  const routes = bareMetalApiRoutes(core);
  // Nodes belong to no project. Tenants use them through the compute service.
  const rules = routes
    .filter(({ policy }) => policy.startsWith('baremetal:'))
    .map(({ policy, method }) => [
      policy,
      method === 'GET' ? 'role:admin or (role:reader and system_scope:all)' : 'role:admin',
    ]);
  return apiService<Caller>({
    name: 'baremetal',
    dialect: bareMetalDialect,
    policy: new Policy(Object.fromEntries(rules)),
    routes,
    versions,
    headers: {
      'X-OpenStack-Ironic-API-Minimum-Version': versions.min,
      'X-OpenStack-Ironic-API-Maximum-Version': versions.max,
    },
    authenticate,
  });
}
