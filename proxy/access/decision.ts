/** The arguments and the result of `decide`. */
import type { Container } from '#objects';
import type { Identity } from '../authenticator.ts';
import type { MatchBudget } from '../s3/access/glob.ts';
import type { Statement } from '../s3/access/policy-document.ts';
import type { AddressedObject } from '../s3/access/request-context.ts';
import type { Action, ActionSet } from './action-table.ts';
import type { Caller } from './caller.ts';

/** The values of condition keys, by their names in lower case. */
export type Conditions = (key: string) => readonly string[] | undefined;

/** Who makes a request, with the origins of its credentials, and how it makes the request. */
export interface Principal {
  readonly caller: Caller;
  /** The Allow of a bucket policy and S3's ACLs have no effect in Swift. */
  readonly api: 's3' | 'swift' | 'volume';
  /** The OpenID provider that vouches for a caller without an identity. */
  readonly issuer?: string;
  readonly trace?: AccessTrace | undefined;
  conditions(resource: Resource): Conditions;
  /** Shared by a request's decisions on buckets, so that a bulk request has only one. */
  budget?(): MatchBudget | undefined;
}

export interface Resource {
  /** The account that owns it. */
  readonly account: string;
  /** Its policy and ACLs apply. Absent for the account, and for a bucket that does not exist. */
  readonly bucket?: Container | undefined;
  readonly object?: AddressedObject | undefined;
  /** The request creates the object, so its tags and ACL are part of the upload. */
  readonly isNew?: boolean;
  /** With `s3:ListBucket`: the request that would learn that its key is missing. */
  readonly reveals?: { readonly action: Action; readonly key: string } | undefined;
  /** Without `bucket`. By default all buckets. */
  readonly arn?: string;
  /** `arn` stands for all resources that start with it. */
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

export interface Refusal {
  readonly caller: Caller;
  readonly action: Action;
  readonly resource: Resource;
  readonly decision: Decision;
}

/** What the decisions on a request leave for administrators. It never reaches the response. */
export interface AccessTrace {
  /** What the request addresses. */
  bucket?: string | undefined;
  object?: string | undefined;
  /** The further objects on which it was allowed to act. */
  others?: [action: string, bucket: string, object: string][];
  /** The account of `bucket`, if the request names it, and in the end its owner. */
  account?: string | undefined;
  /** It was allowed to do something there. */
  isAllowed?: true;
  /** Called when `isAllowed` is first set. */
  onAllowed?: (() => void) | undefined;
  /** A signature admitted it, in place of an identity. */
  isGranted?: true;
  /** The last one. */
  refusal?: Refusal;
  /** Why credentials were rejected, where the response must not say. */
  cause?: string;
}

export function arnOf({ bucket, object, arn = 'arn:aws:s3:::*' }: Resource): string {
  if (bucket === undefined) return arn;
  return `arn:aws:s3:::${bucket.name}${object === undefined ? '' : `/${object.key}`}`;
}
