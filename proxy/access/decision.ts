/** The resource that `decide` is asked about, and its result. */
import type { Container, ObjectInfo } from '#objects';
import type { Identity } from '../authenticator.ts';
import type { Statement } from '../s3/access/policy-types.ts';
import type { Action, ActionSet } from './action-table.ts';

export interface AddressedObject {
  readonly key: string;
  /** Stands for all objects whose keys start with `key`. */
  readonly isPrefix?: boolean;
  readonly info?: ObjectInfo | undefined;
}

/** The values of condition keys, by their names in lower case. */
export type Conditions = (key: string) => readonly string[] | undefined;

export interface Resource {
  /** The account that owns the resource. */
  readonly account: string;
  /**
   * The bucket whose policy and ACLs apply. Absent for the account, and for a bucket that does not
   * exist.
   */
  readonly bucket?: Container | undefined;
  readonly object?: AddressedObject | undefined;
  /** The request creates the object, so its tags and ACL are part of the upload. */
  readonly isNew?: boolean;
  /** With `s3:ListBucket`: the request that would learn that its key is missing. */
  readonly reveals?: { readonly action: Action; readonly key: string } | undefined;
  /** Without `bucket`. By default all buckets. */
  readonly arn?: string;
  /** `arn` stands for all resources that start with that text. */
  readonly isPrefix?: boolean;
  /** The trust policy of a role that is to be assumed. */
  readonly trust?: string;
  readonly trustHolders?: string | undefined;
  /** The caller's own user or access keys, which it manages without an Allow. */
  readonly isOwn?: boolean;
}

export interface Decision {
  /** `deny` is an explicit Deny, and `none` means that nothing allows the action. */
  readonly effect: 'allow' | 'deny' | 'none';
  readonly reason: Reason;
  /** Set if the origin of a derived credential was refused, and `reason` is about that origin. */
  readonly origin?: Identity | 'any user';
  /** The indexes of the identity's policies that allow the action. */
  readonly allowingPolicies?: readonly number[];
}

export interface StatementReason {
  readonly by: 'statement';
  /** Such as `the bucket policy`. */
  readonly policy: string;
  readonly statement: Statement;
}

export type Reason =
  | StatementReason
  /** `entry` is the role, or the entry of the ACL. */
  | { readonly by: 'table'; readonly set: ActionSet; readonly entry: string }
  | { readonly by: 'rule'; readonly rule: Rule }
  /** The statement names the caller's project or everybody, and the caller lacks the permission. */
  | { readonly by: 'delegation'; readonly policy: string; readonly statement: Statement };

export type Rule =
  | 'no-grant'
  | 'no-identity-policy'
  | 'not-trusted'
  | 'outside-session'
  | 'outside-signature'
  | 'links-ended'
  | 'access-rules'
  | 'public-access-blocked'
  | 'old-versions'
  | 'internal-bucket'
  | 'project-disabled'
  | 'too-costly'
  | 'owner-keeps-policy'
  | 'own-credentials'
  | 'part-of-upload';

export function arnOf({ bucket, object, arn = 'arn:aws:s3:::*' }: Resource): string {
  if (bucket === undefined) return arn;
  return `arn:aws:s3:::${bucket.name}${object === undefined ? '' : `/${object.key}`}`;
}
