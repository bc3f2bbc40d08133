/** The control service's HTTP API. */

import {
  apiService,
  type Caller,
  type MountableService,
  Policy,
  type Route,
  routesFor,
} from '#core/api';
import type { AuditTrail, Events } from '#core/journal';
import type { Operations } from '#core/operations';
import { bucketTrafficRoute } from './bucket-traffic.ts';
import { bucketRoutes } from './buckets.ts';
import { type HostDrainer, hostRoutes } from './cloud/hosts.ts';
import { type OperatorCall, withOperatorErrors } from './cloud/operator-calls.ts';
import { cloudRoutes } from './cloud/routes.ts';
import { credentialRoutes } from './credentials.ts';
import { controlFailures } from './failures.ts';
import { journalRoutes } from './journal.ts';
import { type MeParts, meRoutes } from './me.ts';
import { objectTaskRoutes } from './object-tasks.ts';
import { operationRoutes } from './operations.ts';
import { controlRules } from './policies.ts';
import { replicationRoutes } from './replication.ts';
import { type FindContainers, searchRoutes } from './search.ts';
import { tenantRoutes } from './tenants.ts';
import { type ListUsage, usageRoutes } from './usage.ts';

export interface ControlParts extends MeParts {
  readonly operations: Operations;
  readonly events: Events;
  readonly audit: AuditTrail;
  readonly call: OperatorCall;
  readonly emptying: HostDrainer;
  readonly findContainers: FindContainers;
  readonly listUsage: ListUsage;
  authenticate(token: string): Promise<Caller | undefined>;
}

const route = routesFor<Caller>();

const discovery = route.get('/', {
  policy: 'public',
  handle: (request) => {
    const links = [{ rel: 'self', href: `${request.baseUrl}/v1/` }];
    return { body: { versions: [{ id: 'v1.0', status: 'CURRENT', links }] } };
  },
});

export function controlRoutes(parts: ControlParts): Route<Caller>[] {
  const call: OperatorCall = (name, args) => withOperatorErrors(() => parts.call(name, args));
  return [
    discovery,
    ...operationRoutes(parts.operations),
    ...journalRoutes(parts.events, parts.audit),
    ...cloudRoutes(call),
    ...hostRoutes({ ...parts, call }),
    ...meRoutes(parts),
    ...replicationRoutes(call, parts.ask),
    bucketTrafficRoute(call),
    ...bucketRoutes(call),
    ...objectTaskRoutes(call),
    ...credentialRoutes(call),
    ...tenantRoutes(call),
    ...searchRoutes(parts),
    ...usageRoutes(parts.listUsage),
  ];
}

export function controlService(parts: ControlParts): MountableService {
  return apiService<Caller>({
    name: 'control',
    dialect: {
      failures: controlFailures,
      body: ({ status, message, title }) => ({ error: { code: status, message, title } }),
    },
    policy: new Policy(controlRules),
    routes: controlRoutes(parts),
    headers: { Vary: 'X-Auth-Token' },
    authenticate: (token) => parts.authenticate(token),
  });
}
