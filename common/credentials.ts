/** Derived credentials, and the one check of their chain (core/identity/DESIGN.md). */
import type { CredentialRecord, Parent } from './credential-record.ts';

export type { CredentialRecord, Parent };

export const credentialKinds = [
  's3-key',
  'iam-key',
  'application-credential',
  'trust',
  'temporary-url-key',
  'share-link',
  'export',
  'transfer-offer',
] as const;
export type CredentialKind = (typeof credentialKinds)[number];

/** `parent-inactive`: the user, its role, or the credential that created this one has stopped. */
export type CredentialState = 'active' | 'suspended' | 'expired' | 'parent-inactive';

export interface Chain<Holder> {
  readonly state: CredentialState;
  /** The parent's present rights, if the credential is active and a user holds it. */
  readonly holder?: Holder;
}

export interface ChainSource<Holder> {
  readonly nowMs: number;
  /** Undefined if any link above the credential has stopped, or its rights no longer suffice. */
  findHolder(parent: Parent): Promise<Holder | undefined>;
}

/** Every use of a derived credential calls this, so nothing has to be deleted with a parent. */
export async function checkChain<Holder>(
  { parent, expiresAtMs, suspendedBy }: CredentialRecord,
  source: ChainSource<Holder>,
): Promise<Chain<Holder>> {
  if (expiresAtMs !== undefined && expiresAtMs <= source.nowMs) return { state: 'expired' };
  if (suspendedBy !== undefined) return { state: 'suspended' };
  if (parent === undefined) return { state: 'active' };
  const holder = await source.findHolder(parent);
  return holder === undefined ? { state: 'parent-inactive' } : { state: 'active', holder };
}

/** A secret of the project is shown to all who may use it. */
export const isShownTo = ({ parent }: CredentialRecord, userId: string | undefined): boolean =>
  parent === undefined || parent.userId === userId;

/** A volume's credential needs a member's rights in `project`, or the roles that created it. */
export const keepsRights = (
  { parent, roles: former }: CredentialRecord,
  { project, roles }: { readonly project: string; readonly roles: readonly string[] },
): boolean =>
  roles.includes('admin') ||
  (parent?.projectId === project && roles.includes('member')) ||
  former?.every((role) => roles.includes(role)) === true;

/** A credential without its secret, as the module that stores it reports it. */
export interface ListedCredential {
  readonly kind: CredentialKind;
  /** Unique in the cloud, and not secret. */
  readonly id: string;
  readonly name?: string | undefined;
  readonly projectId: string;
  /** With none of these fields, the scope is the project. */
  readonly bucket?: string | undefined;
  readonly object?: string | undefined;
  readonly volume?: { readonly id: string; readonly name: string | null } | undefined;
  readonly iamUser?: string | undefined;
  readonly record: CredentialRecord;
  readonly state: CredentialState;
  readonly lastUsedAtMs?: number | undefined;
  /**
   * The IDs of other users who were shown the secret, and whose loss of access also stops the
   * credential.
   */
  readonly readers?: readonly string[] | undefined;
  /** Users other than its holder could read the secret. */
  readonly isKnownToProject?: boolean | undefined;
}
