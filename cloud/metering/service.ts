/** The metering service's HTTP API: routes, policy and error format. */
import {
  type ApiService,
  apiService,
  type MountableService,
  Policy,
  type RequestLine,
  type Route,
} from '#core/api';
import type { MeteringCaller } from './caller.ts';
import type { MeteringCore } from './core.ts';
import { meteringDialect } from './dialect.ts';
import { meteringRules } from './policies.ts';
import { prometheusRoutes } from './prometheus/routes.ts';
import { writeRoutes } from './prometheus/write.ts';
import { aboutRoutes } from './resources/about.ts';
import { aggregateRoutes } from './resources/aggregates.ts';
import { archivePolicyRoutes } from './resources/archive-policies.ts';
import { measureRoutes } from './resources/measures.ts';
import { metricRoutes } from './resources/metrics.ts';
import { resourceTypeRoutes } from './resources/resource-types.ts';
import { resourceRoutes } from './resources/resources.ts';

export type Authenticate = (
  token: string,
  line: RequestLine,
) => Promise<MeteringCaller | undefined>;

export function meteringApiRoutes(core: MeteringCore): Route<MeteringCaller>[] {
  return [
    ...aboutRoutes(),
    ...archivePolicyRoutes(core),
    ...resourceTypeRoutes(core),
    ...resourceRoutes(core),
    ...metricRoutes(core),
    ...measureRoutes(core),
    ...aggregateRoutes(core),
    ...prometheusRoutes(core),
    ...writeRoutes(core),
  ];
}

export type LogIn = ApiService<MeteringCaller>['logIn'];

export function meteringService(
  core: MeteringCore,
  authenticate: Authenticate,
  logIn?: LogIn,
): MountableService {
  return apiService<MeteringCaller>({
    name: 'metering',
    dialect: meteringDialect,
    policy: new Policy(meteringRules),
    routes: meteringApiRoutes(core),
    headers: {},
    authenticate,
    ...(logIn === undefined ? {} : { logIn }),
  });
}
