/**
 * Authorization snapshots, for work that outlives its request, such as a console session. A
 * snapshot stays valid when its token expires, but not when the token is revoked.
 */
import Type, { type Static } from 'typebox';
import Value from 'typebox/value';
import type { ContextQuery, Resolver, ScopeInfo } from './rules/context.ts';
import { credentialVersionOf, type TokenScope } from './tokens/claims.ts';
import type { Revocations } from './tokens/revocations.ts';
import type { TokenInfo } from './tokens/signed-tokens.ts';

const AuthorizationSchema = Type.Object({
  userId: Type.String(),
  scope: Type.Union([
    Type.Object({ kind: Type.Literal('unscoped') }),
    Type.Object({ kind: Type.Literal('project'), projectId: Type.String() }),
    Type.Object({ kind: Type.Literal('domain'), domainId: Type.String() }),
    Type.Object({ kind: Type.Literal('system') }),
  ]),
  auditIds: Type.Tuple([Type.String(), Type.String()]),
  issuedAtUs: Type.Number(),
  cutoffUs: Type.Optional(Type.Number()),
  accessKeyHash: Type.Optional(Type.String()),
  applicationCredentialId: Type.Optional(Type.String()),
  trustId: Type.Optional(Type.String()),
  federated: Type.Optional(
    Type.Object({
      idpId: Type.String(),
      protocolId: Type.String(),
      groupIds: Type.Array(Type.String()),
    }),
  ),
  roleIds: Type.Array(Type.String()),
  /** Of these roles, only `member` and `reader` count. */
  asMember: Type.Optional(Type.Literal(true)),
});

export type AuthorizationSnapshot = Static<typeof AuthorizationSchema>;

export const parseAuthorizationSnapshot = (text: string): AuthorizationSnapshot =>
  Value.Parse(AuthorizationSchema, JSON.parse(text));

export const authorizationSnapshotOf = (info: TokenInfo): string =>
  JSON.stringify(authorizationOf(info));

export function authorizationOf(info: TokenInfo): AuthorizationSnapshot {
  const { user, auditIds, issuedAtUs, applicationCredential, trust, federated, roles } = info;
  return {
    userId: user.id,
    scope: scopeOf(info.scope),
    auditIds: [...auditIds],
    issuedAtUs,
    ...credentialVersionOf(info),
    ...(applicationCredential && { applicationCredentialId: applicationCredential.id }),
    ...(trust && { trustId: trust.id }),
    ...(federated && { federated: { ...federated, groupIds: [...federated.groupIds] } }),
    roleIds: roles.map(({ id }) => id),
  };
}

/** Who acted, and with which credential. */
export function queryOf(authorization: AuthorizationSnapshot): ContextQuery {
  const { auditIds: _a, issuedAtUs: _i, roleIds: _r, asMember: _m, ...query } = authorization;
  return query;
}

export function limitDelegation(delegation: string, bound: string): string {
  const [own, other] = [parseAuthorizationSnapshot(delegation), parseAuthorizationSnapshot(bound)];
  const roleIds = own.roleIds.filter((id) => other.roleIds.includes(id));
  const asMember = own.asMember ?? other.asMember;
  const isSame = roleIds.length === own.roleIds.length && asMember === own.asMember;
  return isSame ? delegation : JSON.stringify({ ...own, roleIds, asMember });
}

export const memberDelegation = (delegation: string): string =>
  JSON.stringify({ ...parseAuthorizationSnapshot(delegation), asMember: true });

export const userOfDelegation = (delegation: string): string =>
  parseAuthorizationSnapshot(delegation).userId;

function scopeOf(scope: ScopeInfo): TokenScope {
  if (scope.kind === 'project') return { kind: 'project', projectId: scope.id };
  return scope.kind === 'domain' ? { kind: 'domain', domainId: scope.id } : { kind: scope.kind };
}

/** Whether the user and the scope are still valid, with every role of the snapshot. */
export async function isAuthorized(
  { revocations }: { readonly revocations: Revocations },
  contexts: Resolver,
  authorization: AuthorizationSnapshot,
): Promise<boolean> {
  if (revocations.covers(authorization)) return false;
  const context = await contexts.resolve(authorization);
  const held = new Set(context?.roles.map(({ id }) => id));
  return context !== undefined && authorization.roleIds.every((id) => held.has(id));
}
