/** A request, as a policy sees it. */
import type { Holders } from '../../access/names/holders.ts';

export interface PrincipalNames {
  /** The ID of the user or of the role. */
  readonly id?: string | undefined;
  readonly accountId: string;
  readonly canonicalId: string;
  /** `arn:aws:iam::PROJECT:user/NAME`, and for a session the role's as well. */
  readonly arns: readonly string[];
  /**
   * A Deny also applies to the name without this suffix, which the principal has in its own region.
   */
  readonly nameSuffix?: string | undefined;
}

export interface PolicyRequest {
  /** Undefined for an unsigned request. */
  readonly principal: PrincipalNames | undefined;
  /** The holders of the names in the bucket's policy or the trust policy. */
  readonly holders?: Holders | undefined;
  readonly action: string;
  /** `arn:aws:s3:::bucket/key`. */
  readonly resource: string;
  /**
   * Means all objects under `resource`: an Allow must cover all of them, and a Deny need match only
   * one object.
   */
  readonly isPrefix?: boolean;
  /** The action is part of an upload: it sets the tags or the ACL of the new object. */
  readonly isNew?: boolean;
  /** With `s3:ListBucket`: the request that would learn that its key is missing. */
  readonly reveals?: { readonly action: string; readonly key: string } | undefined;
  /** Lower-case keys. */
  readonly context: (key: string) => readonly string[] | undefined;
}
