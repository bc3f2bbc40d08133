/** The caller's identity and permissions, so that a client can hide forbidden actions. */
import {
  type ApiRequest,
  type Caller,
  type InProcessCall,
  type Policy,
  type PolicyCredentials,
  type PolicyTarget,
  type Route,
  routesFor,
} from '#core/api';
import { callAsUser, type Json } from './service-calls.ts';

const route = routesFor<Caller>();

export interface MeParts {
  readonly ask: InProcessCall;
  /** By service, including the operator's overrides. */
  policies(): ReadonlyMap<string, Policy>;
}

export function meRoutes(parts: MeParts): Route<Caller>[] {
  return [
    route.get('/v1/me', {
      policy: 'any-token',
      handle: async (request) => ({ body: { me: await meOf(parts, request) } }),
    }),
  ];
}

async function meOf({ ask, policies }: MeParts, request: ApiRequest<Caller, unknown>) {
  const subject = String(request.headers['x-auth-token']);
  const { token } = await callAsUser(ask, request, {
    path: '/identity/v3/auth/tokens?nocatalog',
    headers: { 'x-subject-token': subject },
  });
  const { user, project, domain, system, roles, expires_at } = token as Json;
  const credentials = request.caller?.credentials ?? { roles: [] };
  const requested = request.query.get('service')?.split(',');
  const selected = [...policies()].filter(([service]) => requested?.includes(service) !== false);
  return {
    user,
    project: project ?? null,
    domain: domain ?? null,
    system: system !== undefined,
    roles: ((roles ?? []) as Json[]).map(({ name }) => name),
    expires_at,
    may: Object.fromEntries(
      selected.map(([service, policy]) => [
        service,
        policy.held(credentials, ownResourceTarget(credentials)),
      ]),
    ),
  };
}

/** The policy target of an unshared resource that the caller and the caller's project own. */
function ownResourceTarget(credentials: PolicyCredentials): PolicyTarget {
  const { user_id, project_id } = credentials;
  const domain_id = credentials.domain_id ?? credentials.project_domain_id;
  const id = domain_id;
  const ours = { project_id, user_id, domain_id, above_managers: false };
  const secret = { project_id, creator_id: user_id, read: 'True', read_project_access: 'True' };
  return {
    project_id,
    user_id,
    tenant_id: project_id,
    owner: project_id,
    visibility: 'private',
    'network:project_id': project_id,
    'ext_parent:project_id': project_id,
    'security_group:project_id': project_id,
    target: {
      ...ours,
      domain: { id },
      project: { ...ours, id: project_id },
      user: { ...ours, id: user_id },
      group: ours,
      role: { name: 'member' },
      token: ours,
      credential: ours,
      secret,
      container: secret,
      order: secret,
      limit: { project_id, domain: { id } },
      trust: { trustor_user_id: user_id, trustee_user_id: user_id },
    },
  };
}
