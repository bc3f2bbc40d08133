/** The orchestration service's HTTP API: routes, policy and error format. */
import { apiService, type MountableService, Policy, type RequestLine, type Route } from '#core/api';
import type { StackCaller } from './caller.ts';
import type { StackCore } from './core.ts';
import { stackDialect } from './failures.ts';
import { stackRules } from './policies.ts';
import { actionRoutes } from './resources/actions.ts';
import { configRoutes } from './resources/configs.ts';
import { deploymentRoutes } from './resources/deployments.ts';
import { discoveryRoutes } from './resources/discovery.ts';
import { eventRoutes } from './resources/events.ts';
import { exportRoutes } from './resources/export.ts';
import { replayRoute } from './resources/replay.ts';
import { snapshotRoutes } from './resources/snapshots.ts';
import { stackRoutes } from './resources/stack.ts';
import { stackResourceRoutes } from './resources/stack-resources.ts';
import { stacksRoutes } from './resources/stacks.ts';
import { typeRoutes } from './resources/types.ts';
import { signalCaller } from './signals/caller.ts';

export type Authenticate = (token: string, line: RequestLine) => Promise<StackCaller | undefined>;

export function stackApiRoutes(core: StackCore): Route<StackCaller>[] {
  return [
    ...discoveryRoutes(),
    ...typeRoutes(core),
    ...stacksRoutes(core),
    ...stackRoutes(core),
    ...stackResourceRoutes(core),
    replayRoute(core),
    ...eventRoutes(core),
    ...actionRoutes(core),
    ...configRoutes(core),
    ...exportRoutes(core),
    ...snapshotRoutes(core),
    ...deploymentRoutes(core),
  ];
}

export function stackService(core: StackCore, authenticate: Authenticate): MountableService {
  return apiService<StackCaller>({
    name: 'orchestration',
    dialect: stackDialect,
    policy: new Policy(stackRules),
    routes: stackApiRoutes(core),
    headers: {},
    authenticate: async (token, line) =>
      (await signalCaller(core, token)) ?? (await authenticate(token, line)),
  });
}
