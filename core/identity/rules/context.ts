/** Resolves the authorization context of a user in a scope: names, enabled state and roles. */

import { isoMicros } from '#common';
import { type Fact, type Facts, findFact, idsIn } from '../facts/facts.ts';
import type { CredentialVersion, FederatedClaims, TokenScope } from '../tokens/claims.ts';
import { type AccessRule, rulesOf } from './access-rules.ts';
import { effectiveRoles, lineageIn, type RoleRef } from './roles.ts';
import { findUsableTrust, trustRoles } from './trusts.ts';

export interface DomainRef {
  readonly id: string;
  readonly name: string;
}

export interface UserRef {
  readonly id: string;
  readonly name: string;
  readonly domain: DomainRef;
  readonly passwordExpiresAt: string | null;
}

export type ScopeInfo =
  | { readonly kind: 'unscoped' }
  | {
      readonly kind: 'project';
      readonly id: string;
      readonly name: string;
      readonly domain: DomainRef;
      readonly isDomain: boolean;
    }
  | { readonly kind: 'domain'; readonly id: string; readonly name: string }
  | { readonly kind: 'system' };

export interface Context {
  readonly user: UserRef;
  readonly scope: ScopeInfo;
  readonly roles: readonly RoleRef[];
  /**
   * Names that another user or project had in this region before the region joined other regions.
   */
  readonly ambiguousNames?: readonly ('user' | 'project')[];
  /** The user's name in this region until a join renamed it. */
  readonly formerUserName?: string;
  /** The scope was this region's project `admin` until a join renamed it. */
  readonly wasAdminProject?: boolean;
  readonly applicationCredential:
    | {
        readonly id: string;
        readonly name: string;
        readonly unrestricted: boolean;
        /** Undefined allows all requests. */
        readonly accessRules: readonly AccessRule[] | undefined;
      }
    | undefined;
  /** With impersonation, the context's user is the trustor. */
  readonly trust: TrustRef | undefined;
  /** The context's own expiry, independent of the token's. */
  readonly expiresAtUs: number | undefined;
}

export interface TrustRef {
  readonly id: string;
  readonly trustorUserId: string;
  readonly trusteeUserId: string;
  readonly impersonation: boolean;
  readonly redelegationCount: number;
}

export interface ContextQuery extends CredentialVersion {
  readonly userId: string;
  readonly scope: TokenScope;
  readonly applicationCredentialId?: string;
  readonly trustId?: string;
  readonly federated?: FederatedClaims;
}

export interface Resolver {
  resolve(query: ContextQuery): Promise<Context | undefined>;
}

const unlimited = {
  applicationCredential: undefined,
  trust: undefined,
  expiresAtUs: undefined,
} as const;

/**
 * Undefined if the user, scope or a domain is missing or disabled, the scope has no role, or the
 * login's credential has been revoked.
 */
export async function resolveContext(
  facts: Facts,
  query: ContextQuery,
  nowUs: number,
): Promise<Context | undefined> {
  const context = await resolveRoles(facts, query, nowUs);
  if (context === undefined) return undefined;
  const { cutoffUs, accessKeyHash } = query;
  const userId = context.trust?.trusteeUserId ?? context.user.id;
  if (cutoffUs !== undefined && cutoffUs < (await cutoffOf(facts, userId))) return undefined;
  if (accessKeyHash === undefined) return context;
  const key = await findFact(facts, 'credential', accessKeyHash);
  return key?.user_id === userId && key.type === 'ec2' ? context : undefined;
}

/** The version of a user's credentials. Each revocation of all the user's tokens raises it. */
export async function cutoffOf(facts: Facts, userId: string): Promise<number> {
  return (await findFact(facts, 'user_cutoff', userId))?.issued_before_us ?? 0;
}

async function resolveRoles(
  facts: Facts,
  query: ContextQuery,
  nowUs: number,
): Promise<Context | undefined> {
  const { trustId, applicationCredentialId, federated } = query;
  const user = await findUser(facts, query.userId);
  const scope = user === undefined ? undefined : await findScope(facts, query.scope);
  if (user === undefined || scope === undefined) return undefined;
  const bare = {
    user,
    scope,
    roles: [],
    ...unlimited,
    ...(await findAmbiguous(facts, user, scope)),
    ...(await findFormerName(facts, user)),
    ...((await wasAdminProject(facts, scope)) ? { wasAdminProject: true } : {}),
  };
  if (trustId !== undefined) return narrowToTrust(facts, bare, { id: trustId, nowUs });
  // Disabling or deleting a provider invalidates its users' tokens.
  if (
    federated !== undefined &&
    (await findFact(facts, 'provider', federated.idpId))?.enabled !== 1
  )
    return undefined;
  if (scope.kind === 'unscoped') return bare;
  const target =
    scope.kind === 'system' ? { type: 'system' as const } : { type: scope.kind, id: scope.id };
  const also = { nowUs, groupIds: federated?.groupIds ?? [] };
  const context = { ...bare, roles: await effectiveRoles(facts, user.id, target, also) };
  const narrowed =
    applicationCredentialId === undefined
      ? context
      : await narrowToCredential(facts, context, { id: applicationCredentialId, nowUs });
  return narrowed === undefined || narrowed.roles.length === 0 ? undefined : narrowed;
}

export async function isProjectOpen(facts: Facts, projectId: string): Promise<boolean> {
  return (await findScope(facts, { kind: 'project', projectId })) !== undefined;
}

export async function expiriesOf(
  facts: Facts,
  userIds: readonly string[],
): Promise<ReadonlyMap<string, number>> {
  const rows = await facts.find('password', userIds);
  rows.sort((a, b) => a.created_at_us - b.created_at_us);
  const newest = new Map(rows.map((row) => [row.user_id, row.expires_at_us]));
  return new Map([...newest].flatMap(([id, us]) => (us === null ? [] : [[id, us] as const])));
}

interface Narrowing {
  readonly id: string;
  readonly nowUs: number;
}

/** A trust is valid while both users are valid, and the trustor holds all of its roles. */
async function narrowToTrust(
  facts: Facts,
  context: Context,
  { id, nowUs }: Narrowing,
): Promise<Context | undefined> {
  const trust = await findUsableTrust(facts, id, nowUs);
  if (trust === undefined) return undefined;
  const impersonation = trust.impersonation === 1;
  const { trustor_user_id: trustorUserId, trustee_user_id: trusteeUserId } = trust;
  if (context.user.id !== (impersonation ? trustorUserId : trusteeUserId)) return undefined;
  const other = await findUser(facts, impersonation ? trusteeUserId : trustorUserId);
  const { scope } = context;
  const projectId = scope.kind === 'project' ? scope.id : null;
  if (other === undefined || trust.project_id !== projectId) return undefined;
  const roles = await trustRoles(facts, trust, nowUs);
  if (roles === undefined) return undefined;
  const redelegationCount = trust.redelegation_count;
  return {
    ...context,
    roles,
    expiresAtUs: trust.expires_at_us ?? undefined,
    trust: { id, trustorUserId, trusteeUserId, impersonation, redelegationCount },
  };
}

/** An application credential carries no role that its user has lost. */
async function narrowToCredential(
  facts: Facts,
  context: Context,
  { id, nowUs }: Narrowing,
): Promise<Context | undefined> {
  const credential = await findFact(facts, 'application_credential', id);
  if (credential?.user_id !== context.user.id) return undefined;
  const { scope } = context;
  if (scope.kind !== 'project' || scope.id !== credential.project_id) return undefined;
  if (credential.expires_at_us !== null && credential.expires_at_us <= nowUs) return undefined;
  const allowed = idsIn(credential.role_ids);
  const { name, unrestricted } = credential;
  const accessRules = await rulesOf(facts, credential);
  return {
    ...context,
    roles: context.roles.filter((role) => allowed.includes(role.id)),
    expiresAtUs: credential.expires_at_us ?? undefined,
    applicationCredential: { id, name, unrestricted: unrestricted === 1, accessRules },
  };
}

async function findAmbiguous(
  facts: Facts,
  user: UserRef,
  scope: ScopeInfo,
): Promise<Pick<Context, 'ambiguousNames'>> {
  const own = { user, project: scope.kind === 'project' ? scope : undefined };
  const rows = await facts.find('former_name', [user.name, own.project?.name ?? user.name]);
  const ambiguousNames = (['user', 'project'] as const).filter((kind) =>
    rows.some(
      (row) => row.kind === kind && row.name === own[kind]?.name && row.id !== own[kind]?.id,
    ),
  );
  return ambiguousNames.length === 0 ? {} : { ambiguousNames };
}

async function findFormerName(
  facts: Facts,
  { id, name }: UserRef,
): Promise<Pick<Context, 'formerUserName'>> {
  if (!name.includes('@')) return {};
  const formerUserName = name.slice(0, name.lastIndexOf('@'));
  const rows = await facts.find('former_name', [formerUserName]);
  return rows.some((row) => row.kind === 'user' && row.id === id) ? { formerUserName } : {};
}

async function wasAdminProject(facts: Facts, scope: ScopeInfo): Promise<boolean> {
  if (scope.kind !== 'project' || !scope.name.startsWith('admin@')) return false;
  const rows = await facts.find('former_name', ['admin']);
  return rows.some((row) => row.kind === 'project' && row.id === scope.id);
}

async function findUser(facts: Facts, userId: string): Promise<UserRef | undefined> {
  const user = await findFact(facts, 'user', userId);
  if (user === undefined || user.enabled === 0) return undefined;
  const domain = await findEnabled(facts, user.domain_id);
  if (domain === undefined) return undefined;
  const expiresUs = (await expiriesOf(facts, [userId])).get(userId);
  return {
    id: user.id,
    name: user.name,
    domain: { id: domain.id, name: domain.name },
    passwordExpiresAt: expiresUs === undefined ? null : isoMicros(expiresUs),
  };
}

async function findScope(facts: Facts, scope: TokenScope): Promise<ScopeInfo | undefined> {
  if (scope.kind === 'unscoped' || scope.kind === 'system') return scope;
  const row = await findEnabled(facts, scope.kind === 'project' ? scope.projectId : scope.domainId);
  if (row === undefined) return undefined;
  if (scope.kind === 'domain')
    return row.is_domain === 1 ? { kind: 'domain', id: row.id, name: row.name } : undefined;
  // A disabled domain or ancestor disables its descendants.
  const lineage = await lineageIn(facts, row.id);
  if (lineage.some((ancestor) => ancestor.enabled === 0)) return undefined;
  const domain = row.is_domain === 1 ? row : lineage.find((above) => above.id === row.domain_id);
  if (domain === undefined) return undefined;
  return {
    kind: 'project',
    id: row.id,
    name: row.name,
    domain: { id: domain.id, name: domain.name },
    isDomain: row.is_domain === 1,
  };
}

async function findEnabled(facts: Facts, id: string): Promise<Fact<'project'> | undefined> {
  const row = await findFact(facts, 'project', id);
  return row?.enabled === 1 ? row : undefined;
}
