/**
 * The rows that authorization depends on. The rules read only this interface, so they give the same
 * results for the database and for the data plane's copy.
 */
import type { IdentityTables } from '../tables.ts';

/**
 * The columns of each table `identity_KIND` that the rules read; the first is the lookup key. A new
 * kind or column needs a trigger (`migrations/0005-change-log.ts`) and a new file version.
 */
export const factColumns = {
  project: ['id', 'name', 'domain_id', 'parent_id', 'enabled', 'is_domain'],
  user: ['id', 'name', 'domain_id', 'enabled'],
  password: ['user_id', 'created_at_us', 'expires_at_us'],
  // Release 0.3 wrote no cutoffs. Revocation records then cover a token's lifetime.
  user_cutoff: ['user_id', 'issued_before_us'],
  membership: ['user_id', 'group_id'],
  expiring_membership: ['user_id', 'group_id', 'expires_at_us'],
  role: ['id', 'name', 'domain_id'],
  implied_role: ['prior_role_id', 'implied_role_id'],
  assignment: ['actor_id', 'actor_type', 'target_type', 'target_id', 'role_id', 'inherited'],
  credential: ['access_hash', 'id', 'type', 'user_id', 'project_id', 'sealed_blob'],
  application_credential: [
    'id',
    'name',
    'user_id',
    'project_id',
    'expires_at_us',
    'unrestricted',
    'role_ids',
    'access_rules',
  ],
  access_rule: ['id', 'service', 'method', 'path'],
  trust: [
    'id',
    'trustor_user_id',
    'trustee_user_id',
    'project_id',
    'redelegated_trust_id',
    'role_ids',
    'impersonation',
    'expires_at_us',
    'redelegation_count',
  ],
  provider: ['id', 'enabled'],
  token_key: ['kid', 'public_key'],
  revocation: ['id', 'audit_id', 'audit_chain_id', 'user_id', 'issued_before_us'],
  // Only joined regions have former names, so the file needs no new version. A join logs these rows
  // itself.
  former_name: ['name', 'kind', 'id'],
} as const;

export type FactKind = keyof typeof factColumns;

export const factKinds = Object.keys(factColumns) as FactKind[];

type Columns<Row, Names> = { readonly [Name in keyof Row as Name & Names]: Row[Name] };

export type Fact<Kind extends FactKind> = Columns<
  IdentityTables[`identity_${Kind}`],
  (typeof factColumns)[Kind][number]
>;

/** All rows of a kind with one key; empty if they were deleted. */
export type FactEntry = readonly [kind: FactKind, key: string, rows: readonly object[]];

export interface Facts {
  /** The rows that have any of these keys, in no particular order. */
  find<Kind extends FactKind>(kind: Kind, keys: readonly string[]): Promise<Fact<Kind>[]>;
}

export async function findFact<Kind extends FactKind>(
  facts: Facts,
  kind: Kind,
  key: string,
): Promise<Fact<Kind> | undefined> {
  return (await facts.find(kind, [key]))[0];
}

export function idsIn(column: string): string[] {
  const ids: unknown = JSON.parse(column);
  return Array.isArray(ids) ? ids.filter((id) => typeof id === 'string') : [];
}
