/** What the operator's calls about buckets work with. */
import type { Identity, Named } from '#core/identity';
import type { ObjectStore } from '../../interfaces/storage-calls.ts';

export interface BucketCallParts {
  readonly identity: Pick<Identity, 'operator'>;
  readonly admin: { readonly project: string };
  readonly objects: Pick<
    ObjectStore,
    | 'access'
    | 'authorize'
    | 'buckets'
    | 'containers'
    | 'iamUsers'
    | 'restores'
    | 'settings'
    | 'tasks'
  >;
  /** The projects and the buckets that one call reads. */
  readonly pageMax?: number;
}

export interface Bucket {
  readonly account: string;
  readonly container: string;
  readonly owner: Named;
}
