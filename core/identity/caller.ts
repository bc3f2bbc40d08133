/** The caller of the identity API, and its credentials for policy rules. */
import { type ApiRequest, type Caller, type PolicyCredentials, routesFor } from '#core/api';
import type { TokenInfo } from './tokens/signed-tokens.ts';

export { callerOf, parameter } from '#core/api';

export interface IdentityCaller extends Caller {
  readonly token: string;
  readonly info: TokenInfo;
}

export const route = routesFor<IdentityCaller>();

export type Request<B = unknown> = ApiRequest<IdentityCaller, B>;

export function callerFrom(token: string, info: TokenInfo): IdentityCaller {
  const projectId = info.scope.kind === 'project' ? info.scope.id : undefined;
  return { token, info, userId: info.user.id, projectId, credentials: credentialsOf(info) };
}

/** Other services' policy rules use the same attributes. */
export function credentialsOf(info: TokenInfo): PolicyCredentials {
  const { scope, user } = info;
  return {
    roles: info.roles.map((role) => role.name),
    user_id: user.id,
    user_domain_id: user.domain.id,
    ...(scope.kind === 'project'
      ? { project_id: scope.id, project_domain_id: scope.domain.id }
      : {}),
    ...(scope.kind === 'domain' ? { domain_id: scope.id } : {}),
    ...(scope.kind === 'system' ? { system_scope: 'all' } : {}),
    token: {
      ...(scope.kind === 'project' ? { project: { domain: { id: scope.domain.id } } } : {}),
      ...(scope.kind === 'domain' ? { domain: { id: scope.id } } : {}),
    },
  };
}

/** The domain to which a domain-scoped caller's listings are restricted. */
export function domainOf(request: Request): string | undefined {
  const scope = request.caller?.info.scope;
  return scope?.kind === 'domain' ? scope.id : undefined;
}
