/** The stored form of S3 access control lists (ACLs), of buckets and objects. */

export const permissions = ['READ', 'WRITE', 'READ_ACP', 'WRITE_ACP', 'FULL_CONTROL'] as const;
export type Permission = (typeof permissions)[number];

const groupNames = ['AllUsers', 'AuthenticatedUsers', 'LogDelivery'] as const;
export type GroupName = (typeof groupNames)[number];

export type Grantee =
  | { readonly id: string; readonly group?: never }
  | { readonly group: GroupName; readonly id?: never };

export interface Grant {
  readonly grantee: Grantee;
  readonly permission: Permission;
}

export interface Acl {
  /** Canonical id. */
  readonly owner: string;
  readonly grants: readonly Grant[];
}

export const aclField = 's3-acl';

export function privateAcl(owner: string): Acl {
  return { owner, grants: [{ grantee: { id: owner }, permission: 'FULL_CONTROL' }] };
}

/** The stored form: `{"o":owner,"g":[["i"|"g",grantee,permission]…]}`. */
export function encodeAcl({ owner, grants }: Acl): string {
  const g = grants.map(({ grantee, permission }) =>
    grantee.id === undefined ? ['g', grantee.group, permission] : ['i', grantee.id, permission],
  );
  return JSON.stringify({ o: owner, g });
}

/** Text that `encodeAcl` did not write grants nothing. */
export function decodeAcl(text: string | undefined, owner: string): Acl {
  if (text === undefined) return privateAcl(owner);
  const parsed: unknown = JSON.parse(text);
  if (typeof parsed !== 'object' || parsed === null) return privateAcl(owner);
  const { o, g }: { o?: unknown; g?: unknown } = parsed;
  const rows: readonly unknown[] = Array.isArray(g) ? g : [];
  return { owner: typeof o === 'string' ? o : owner, grants: rows.flatMap(decodeGrant) };
}

function decodeGrant(row: unknown): readonly Grant[] {
  if (!Array.isArray(row)) return [];
  const [kind, who, permission]: unknown[] = row;
  const known = permissions.find((name) => name === permission);
  if (typeof who !== 'string' || known === undefined) return [];
  if (kind === 'i') return [{ grantee: { id: who }, permission: known }];
  return isGroup(who) ? [{ grantee: { group: who }, permission: known }] : [];
}

export function isGroup(name: string): name is GroupName {
  return groupNames.some((group) => group === name);
}

/** Grants what all of the ACLs grant, whatever their order. They have the same owner. */
export function commonAcl(acls: readonly Acl[]): Acl {
  const isCommon = (wanted: Grant) =>
    acls.every(({ grants }) => grants.some((grant) => includes(grant, wanted)));
  const common = acls
    .flatMap(({ grants }) => grants)
    .flatMap((grant) =>
      grant.permission !== 'FULL_CONTROL' || isCommon(grant)
        ? [grant]
        : permissions.map((permission) => ({ ...grant, permission })),
    )
    .filter(isCommon);
  const distinct = new Map(common.map((grant) => [JSON.stringify(grant), grant]));
  const grants = [...distinct].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, grant]) => grant);
  return { owner: acls.map(({ owner }) => owner).sort()[0] ?? '', grants };
}

function includes({ grantee, permission }: Grant, wanted: Grant): boolean {
  if (permission !== 'FULL_CONTROL' && permission !== wanted.permission) return false;
  if (grantee.group === 'AllUsers') return true;
  if (grantee.group === 'AuthenticatedUsers') return wanted.grantee.group !== 'AllUsers';
  return grantee.id === wanted.grantee.id && grantee.group === wanted.grantee.group;
}
