/** The alarm service's HTTP API: routes, policy and error format. */
import { apiService, type MountableService, Policy, type RequestLine, type Route } from '#core/api';
import type { AlarmCaller } from './caller.ts';
import type { AlarmCore } from './core.ts';
import { alarmDialect } from './failures.ts';
import { alarmRules } from './policies.ts';
import { alarmRoutes } from './resources/alarms.ts';
import { alarmDiscoveryRoutes } from './resources/discovery.ts';
import { historyRoutes } from './resources/history.ts';
import { quotaRoutes } from './resources/quotas.ts';

export type Authenticate = (token: string, line: RequestLine) => Promise<AlarmCaller | undefined>;

export function alarmApiRoutes(core: AlarmCore): Route<AlarmCaller>[] {
  return [
    ...alarmDiscoveryRoutes(),
    ...alarmRoutes(core),
    ...historyRoutes(core),
    ...quotaRoutes(core),
  ];
}

export function alarmService(core: AlarmCore, authenticate: Authenticate): MountableService {
  return apiService<AlarmCaller>({
    name: 'alarm',
    dialect: alarmDialect,
    policy: new Policy(alarmRules),
    routes: alarmApiRoutes(core),
    headers: {},
    authenticate,
  });
}
