/** The compute service's HTTP API: routes, policy and error format. */

import { apiService, type MountableService, Policy, type RequestLine, type Route } from '#core/api';
import type { ComputeCaller } from './caller.ts';
import type { ComputeCore } from './core.ts';
import { computeDialect } from './failures.ts';
import { computeRules } from './policies.ts';
import { serverActionRoutes } from './resources/actions/index.ts';
import { aggregateRoutes } from './resources/aggregates.ts';
import { discoveryRoutes } from './resources/discovery.ts';
import { extensionRoutes } from './resources/extensions.ts';
import { externalEventRoutes } from './resources/external-events.ts';
import { flavorRoutes } from './resources/flavors.ts';
import { hostRoutes } from './resources/hosts.ts';
import { hypervisorTypesRoute } from './resources/hypervisor-types.ts';
import { interfaceRoutes } from './resources/interfaces.ts';
import { keypairRoutes } from './resources/keypairs.ts';
import { migrationRoutes } from './resources/migrations.ts';
import { olderHostRoutes } from './resources/older/older-hosts.ts';
import { olderImageRoutes } from './resources/older/older-images.ts';
import { olderSecurityGroupRoutes } from './resources/older/older-security-groups.ts';
import { olderServiceRoutes } from './resources/older/older-services.ts';
import { unimplementedApiRoutes } from './resources/older/unimplemented.ts';
import { quotaRoutes } from './resources/quota-sets.ts';
import { remoteConsoleRoutes } from './resources/remote-consoles.ts';
import { serverGroupRoutes } from './resources/server-groups.ts';
import { createServerRoutes } from './resources/servers/create-server.ts';
import { serverDetailRoutes } from './resources/servers/server-details.ts';
import { serverPasswordRoutes } from './resources/servers/server-password.ts';
import { serverUndoPointRoutes } from './resources/servers/server-undo-points.ts';
import { serverRoutes } from './resources/servers/servers.ts';
import { usageRoutes } from './resources/usages.ts';
import { volumeAttachmentRoutes } from './resources/volume-attachments.ts';
import { versionMax, versionMin } from './versions.ts';

export type Authenticate = (token: string, line: RequestLine) => Promise<ComputeCaller | undefined>;

export function computeApiRoutes(core: ComputeCore): Route<ComputeCaller>[] {
  return [
    ...discoveryRoutes(),
    ...serverRoutes(core),
    ...createServerRoutes(core),
    ...serverActionRoutes(core),
    ...flavorRoutes(core),
    ...keypairRoutes(core),
    ...serverDetailRoutes(core),
    ...remoteConsoleRoutes(core),
    ...migrationRoutes(core),
    ...volumeAttachmentRoutes(core),
    ...interfaceRoutes(core),
    ...serverGroupRoutes(core),
    ...hostRoutes(core),
    hypervisorTypesRoute(core),
    ...olderHostRoutes(core),
    ...olderImageRoutes(core),
    ...olderSecurityGroupRoutes(core),
    ...olderServiceRoutes(core),
    ...extensionRoutes(),
    ...serverPasswordRoutes(core),
    ...serverUndoPointRoutes(core),
    ...externalEventRoutes(core),
    ...aggregateRoutes(core),
    ...quotaRoutes(core),
    ...usageRoutes(core),
    ...unimplementedApiRoutes(),
  ];
}

export function computeService(core: ComputeCore, authenticate: Authenticate): MountableService {
  return apiService<ComputeCaller>({
    name: 'compute',
    dialect: computeDialect,
    policy: new Policy(computeRules),
    routes: computeApiRoutes(core),
    versions: {
      service: 'compute',
      min: versionMin,
      max: versionMax,
      olderHeaders: ['X-OpenStack-Nova-API-Version'],
    },
    headers: {},
    olderRequestId: 'X-Compute-Request-Id',
    authenticate,
  });
}
