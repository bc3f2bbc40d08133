/** One rule of a bucket's replication configuration. */
import type { TagList } from '#objects';

export interface BucketArn {
  readonly arn: string;
  /** The operator's name for a foreign store; empty for a bucket of this cloud. */
  readonly target: string;
  readonly bucket: string;
}

export interface ReplicationRule {
  readonly id: string;
  /** A digest of what the rule selects, and for which bucket. */
  readonly scope: string;
  readonly isEnabled: boolean;
  /** Undefined in the V1 schema, whose rules have `Prefix` instead of `Filter`. */
  readonly priority: number | undefined;
  readonly prefix: string;
  readonly tags: TagList;
  readonly takesMarkers: boolean;
  readonly takesExisting: boolean;
  readonly takesKms: boolean;
  readonly destination: BucketArn;
  readonly account: string | undefined;
  readonly storageClass: string | undefined;
  readonly kmsKey: string | undefined;
  readonly shown: string;
}
