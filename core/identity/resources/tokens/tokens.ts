/** Routes that issue, validate and revoke tokens, and list a token's available scopes. */

import { isoMicros } from '#common';
import type { ApiReply, Route } from '#core/api';
import { findRow } from '#core/state';
import type { Authenticator, PartialLogIn } from '../../authenticate/authenticator.ts';
import { callerOf, type IdentityCaller, type Request, route } from '../../caller.ts';
import type { IdentityCore } from '../../core.ts';
import { factsIn } from '../../facts/stored-facts.ts';
import { forbidden, identityFailure } from '../../failures.ts';
import { targetsOfUser } from '../../project-tree.ts';
import { assignmentsOfUser, type EffectiveRoleOptions } from '../../rules/roles.ts';
import type { TokenInfo } from '../../tokens/signed-tokens.ts';
import type { Tokens } from '../../tokens/tokens.ts';
import { catalogFor } from '../catalog/catalog.ts';
import { domainView } from '../projects/domain-rows.ts';
import { projectView } from '../projects/project-rows.ts';
import { linked, listReply, type View } from '../views.ts';
import { authBody, authCredentialsOf, scopeOf } from './auth-body.ts';
import { tokenView } from './token-view.ts';

export function tokenRoutes(
  core: IdentityCore,
  tokens: Tokens,
  authenticator: Authenticator,
): Route<IdentityCaller>[] {
  const { db } = core;
  const subjectOf = async (request: Request): Promise<TokenInfo> => {
    const expired = /^(1|t|true|on|y|yes)$/i.test(request.query.get('allow_expired') ?? '');
    const graceS = expired ? core.settings.allowExpiredS : 0;
    const info = await tokens.validate(subjectToken(request), graceS);
    if (info === undefined) throw identityFailure('token-missing');
    // A service without support for access rules would grant what the rules forbid.
    const rules = info.applicationCredential?.accessRules;
    if (rules !== undefined && !knowsAccessRules(request)) throw identityFailure('token-missing');
    return info;
  };
  const target = async (request: Request) => ({
    target: { token: { user_id: (await subjectOf(request)).user.id } },
  });
  const withCatalog = (request: Request) =>
    request.query.has('nocatalog') ? undefined : request.baseUrl;

  return [
    route.post('/v3/auth/tokens', {
      policy: 'public',
      hasOwnQueue: true,
      body: authBody,
      handle: async (request) => {
        const { auth } = request.body;
        const receipt = request.headers['openstack-auth-receipt'];
        const result = await authenticator.authenticate(
          authCredentialsOf(auth.identity),
          scopeOf(auth.scope),
          typeof receipt === 'string' ? receipt : undefined,
        );
        if ('receipt' in result) return receiptReply(core, result);
        const { token, info } = result;
        const view = await tokenView(core, info, withCatalog(request));
        return {
          status: 201,
          body: { token: view },
          headers: { 'X-Subject-Token': token },
          actor: {
            userId: info.user.id,
            projectId: info.scope.kind === 'project' ? info.scope.id : undefined,
          },
        };
      },
    }),
    route.get('/v3/auth/tokens', {
      policy: 'identity:validate_token',
      target,
      handle: async (request) => {
        const view = await tokenView(core, await subjectOf(request), withCatalog(request));
        return { body: { token: view }, headers: { 'X-Subject-Token': subjectToken(request) } };
      },
    }),
    route.delete('/v3/auth/tokens', {
      policy: 'identity:revoke_token',
      target,
      handle: async (request) => {
        const { auditIds } = await subjectOf(request);
        await core.change((transaction) => core.revoke(transaction, { auditId: auditIds[0] }));
        return { status: 204 };
      },
    }),
    route.get('/v3/auth/catalog', {
      policy: 'any-token',
      handle: async (request) => {
        const { info } = callerOf(request);
        if (info.scope.kind !== 'project')
          throw forbidden('A project-scoped token is required to produce a service catalog.');
        const catalog = await catalogFor(core, info.scope.id, request.baseUrl);
        return { body: { catalog, links: { self: `${request.baseUrl}${request.url}` } } };
      },
    }),
    ...['/v3/auth/projects', '/v3/OS-FEDERATION/projects'].map((path) =>
      route.get(path, {
        policy: 'any-token',
        handle: (request) => listTargets(core, request, 'project'),
      }),
    ),
    ...['/v3/auth/domains', '/v3/OS-FEDERATION/domains'].map((path) =>
      route.get(path, {
        policy: 'any-token',
        handle: (request) => listTargets(core, request, 'domain'),
      }),
    ),
    route.get('/v3/auth/system', {
      policy: 'any-token',
      handle: async (request) => {
        const { userId } = callerOf(request);
        const assignments = await assignmentsOfUser(
          factsIn(db),
          userId,
          groupsBeside(core, request),
        );
        const held = assignments.some((row) => row.target_type === 'system');
        const self = `${request.baseUrl}${request.url}`;
        return { body: { system: held ? [{ all: true }] : [], links: { self } } };
      },
    }),
  ];
}

function subjectToken(request: Request): string {
  const token = request.headers['x-subject-token'];
  if (typeof token === 'string' && token !== '') return token;
  throw identityFailure('token-missing');
}

function groupsBeside(core: IdentityCore, request: Request): EffectiveRoleOptions {
  const { federated } = callerOf(request).info;
  return { nowUs: core.clock.latestUs(), groupIds: federated?.groupIds ?? [] };
}

const knowsAccessRules = (request: Request): boolean =>
  Number.parseFloat(String(request.headers['openstack-identity-access-rules'] ?? '0')) >= 1;

/** Keystone's auth receipt response: the completed methods and the required methods. */
async function receiptReply(core: IdentityCore, result: PartialLogIn): Promise<ApiReply> {
  const { receipt, user, required } = result;
  const domain = await findRow(core.db, 'identity_project', { id: user.domain_id }, ['id', 'name']);
  const view: View = {
    methods: receipt.methods,
    user: { id: user.id, name: user.name, domain },
    expires_at: isoMicros(receipt.expiresAtUs),
    issued_at: isoMicros(receipt.issuedAtUs),
  };
  return {
    status: 401,
    headers: { 'Openstack-Auth-Receipt': result.text },
    body: { receipt: view, required_auth_methods: required },
  };
}

async function listTargets(
  core: IdentityCore,
  request: Request,
  type: 'project' | 'domain',
): Promise<ApiReply> {
  const beside = groupsBeside(core, request);
  const rows = await targetsOfUser(core.db, callerOf(request).userId, type, beside);
  const view = type === 'domain' ? domainView : projectView;
  const views = rows
    .filter((row) => row.enabled === 1)
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map((row) => linked(request, `${type}s`, view(row)));
  return listReply(request, `${type}s`, views);
}
