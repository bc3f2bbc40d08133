/** Identity's HTTP API: routes, policy and error format. */

import { Failure } from '#common';
import { apiService, type MountableService, Policy, type PolicyRules, type Route } from '#core/api';
import type { Authenticator } from './authenticate/authenticator.ts';
import { authorizationOf } from './authorization-snapshot.ts';
import { callerFrom, type IdentityCaller } from './caller.ts';
import type { Contexts } from './contexts.ts';
import type { IdentityCore } from './core.ts';
import type { Directories } from './directory/directories.ts';
import { identityFailures } from './failures.ts';
import type { FederatedLogIns } from './federation/federated-log-in.ts';
import { identityRules } from './policies.ts';
import { groupRoutes } from './resources/actors/groups.ts';
import { secondFactorRoutes } from './resources/actors/second-factor-routes.ts';
import { userRoutes } from './resources/actors/users.ts';
import { endpointFilterRoutes } from './resources/catalog/endpoint-filters.ts';
import { endpointRoutes } from './resources/catalog/endpoints.ts';
import { policyRoutes } from './resources/catalog/policy-documents.ts';
import { regionRoutes } from './resources/catalog/regions.ts';
import { serviceRoutes } from './resources/catalog/services.ts';
import { accessRuleRoutes } from './resources/credentials/access-rules.ts';
import { applicationCredentialRoutes } from './resources/credentials/application-credentials.ts';
import { credentialRoutes } from './resources/credentials/credentials.ts';
import { ec2Routes } from './resources/credentials/ec2-credentials.ts';
import { consumerRoutes } from './resources/credentials/oauth1-consumers.ts';
import { signatureTokenRoutes } from './resources/credentials/signature-tokens.ts';
import { discoveryRoutes } from './resources/discovery.ts';
import { federationRoutes } from './resources/federation/federation.ts';
import { serviceProviderRoutes } from './resources/federation/service-providers.ts';
import { limitRoutes } from './resources/limits/limits.ts';
import { registeredLimitRoutes } from './resources/limits/registered-limits.ts';
import { refusedRoutes } from './resources/not-implemented.ts';
import { domainConfigRoutes } from './resources/projects/domain-config.ts';
import { domainRoutes } from './resources/projects/domains.ts';
import { projectTagRoutes } from './resources/projects/project-tags.ts';
import { projectRoutes } from './resources/projects/projects.ts';
import { grantRoutes } from './resources/roles/grants.ts';
import { impliedRoleRoutes } from './resources/roles/implied-roles.ts';
import { roleAssignmentRoutes } from './resources/roles/role-assignments.ts';
import { roleRoutes } from './resources/roles/roles.ts';
import { trustRoutes } from './resources/roles/trusts.ts';
import { oauth2Routes } from './resources/tokens/oauth2.ts';
import { tokenRoutes } from './resources/tokens/tokens.ts';
import { mayRequest } from './rules/access-rules.ts';
import type { Tokens } from './tokens/tokens.ts';

export interface IdentityParts {
  readonly core: IdentityCore;
  readonly tokens: Tokens;
  readonly authenticator: Authenticator;
  readonly contexts: Contexts;
  readonly federated: FederatedLogIns;
  readonly directories: Directories;
}

export function identityRoutes(parts: IdentityParts): Route<IdentityCaller>[] {
  const { core, tokens, authenticator, contexts, federated, directories } = parts;
  return [
    ...discoveryRoutes(),
    ...tokenRoutes(core, tokens, authenticator),
    ...signatureTokenRoutes(core, tokens, contexts),
    ...domainRoutes(core),
    ...projectRoutes(core),
    ...userRoutes(core, authenticator, directories),
    ...secondFactorRoutes(core, authenticator),
    ...groupRoutes(core, directories),
    ...roleRoutes(core),
    ...grantRoutes(core),
    ...roleAssignmentRoutes(core),
    ...regionRoutes(core),
    ...serviceRoutes(core),
    ...endpointRoutes(core),
    ...credentialRoutes(core),
    ...ec2Routes(core),
    ...applicationCredentialRoutes(core),
    ...accessRuleRoutes(core),
    ...impliedRoleRoutes(core),
    ...projectTagRoutes(core),
    ...trustRoutes(core),
    ...registeredLimitRoutes(core),
    ...limitRoutes(core),
    ...policyRoutes(core),
    ...endpointFilterRoutes(core),
    ...domainConfigRoutes(core),
    ...serviceProviderRoutes(core),
    ...consumerRoutes(core),
    ...federationRoutes(core, federated),
    ...oauth2Routes(core, authenticator),
    ...refusedRoutes(),
  ];
}

const withCaller = (core: IdentityCore, route: Route<IdentityCaller>): Route<IdentityCaller> => ({
  ...route,
  handle: (request) =>
    core.replicate === undefined || route.policy === 'public'
      ? route.handle(request)
      : core.caller.run(request.caller && authorizationOf(request.caller.info), () =>
          route.handle(request),
        ),
});

/** `overrides` replace individual default rules, like Keystone's policy file. */
export function identityService(parts: IdentityParts, overrides: PolicyRules): MountableService {
  for (const rule of Object.keys(overrides)) {
    if (!Object.hasOwn(identityRules, rule))
      throw new Failure(
        'invalid',
        'bad-policy',
        `There is no policy rule ${rule} to replace. Correct its name in policy.yaml, or remove it`,
      );
  }
  return apiService<IdentityCaller>({
    name: 'identity',
    dialect: {
      failures: identityFailures,
      body: ({ status, message, title }) => ({ error: { code: status, message, title } }),
    },
    policy: new Policy({ ...identityRules, ...overrides }),
    routes: identityRoutes(parts).map((route) => withCaller(parts.core, route)),
    headers: { Vary: 'X-Auth-Token' },
    authenticate: async (token, line) => {
      const info = await parts.tokens.validate(token);
      if (info === undefined || !mayRequest(info, { service: 'identity', ...line }))
        return undefined;
      return callerFrom(token, info);
    },
  });
}
