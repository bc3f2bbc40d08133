/** The statements of a parsed policy, and the bounds on its size. */

export interface Statement {
  /** The statement's number in the document, from 1, and its `Sid`. Both are for explanations. */
  readonly position: number;
  readonly sid?: string;
  readonly allows: boolean;
  /** Absent in policies that belong to a principal. */
  readonly principals?: PrincipalSet;
  readonly actions: readonly string[];
  readonly notActions: boolean;
  readonly resources: readonly string[];
  readonly notResources: boolean;
  readonly conditions: readonly Condition[];
  /** The policy was written for MinIO, so `minio-rules.ts` applies. */
  readonly isMinio?: true;
  /** The statement does not apply to signed requests, like a bucket policy in MinIO. */
  readonly isForAnonymous?: true;
}

export interface PrincipalSet {
  readonly everyone: boolean;
  readonly aws: readonly string[];
  readonly canonical: readonly string[];
  /** OpenID providers, in a trust policy. */
  readonly federated?: readonly string[];
  readonly inverted: boolean;
}

export interface Condition {
  readonly operator: string;
  readonly key: string;
  readonly values: readonly string[];
  /** Only in a stored policy: the key is unknown or not implemented. */
  readonly isUnevaluated?: true;
}

export interface PolicyBounds {
  /** A bucket's policy names principals and only resources of that bucket. */
  readonly bucket?: string;
  /** Also rejects statements that can be evaluated, but not as intended. */
  readonly isNew?: boolean;
  /** A role's trust policy names principals and no resources. */
  readonly trust?: boolean;
  /** The project whose IAM holds the policy. */
  readonly project?: string;
}
