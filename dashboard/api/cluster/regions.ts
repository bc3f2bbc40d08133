/** Joined regions, and the replication of buckets and volumes between them. */
import { Collection } from '../../live/collection.ts';
import { type PageRequest, pageQuery } from '../../live/use-loaded.ts';
import { call } from '../http.ts';

const root = '/api/control/v1';

export interface Backlog {
  readonly lag_seconds?: number | null;
  readonly lag_unknown?: boolean;
  readonly pending_objects?: number;
  readonly pending_bytes?: number;
  readonly failing?: boolean;
  readonly error?: string | null;
}

type LinkState = 'local' | 'connected' | 'unreachable';

export type ProtectedKind = 'bucket' | 'volume';

export interface UnderReplicated {
  readonly id: string;
  readonly name: string;
  readonly policy: string;
  readonly missing: readonly string[];
  readonly restoring: boolean;
  readonly segments_of: string | null;
  readonly error: string | null;
}

export async function listUnderReplicated(
  kind: ProtectedKind,
  page: PageRequest<UnderReplicated>,
): Promise<readonly UnderReplicated[]> {
  const { resources } = await call<{ resources: readonly Omit<UnderReplicated, 'id'>[] }>(
    `${root}/cloud/regions/under-replicated?kind=${kind}&${pageQuery(page)}`,
  );
  return resources.map((one) => ({ ...one, id: one.name }));
}

export interface JoinedRegion {
  /** Only the local region has this field. */
  readonly under_replicated?: Readonly<Record<`${ProtectedKind}s`, number>>;
  readonly name: string;
  readonly state: LinkState;
  readonly identity_home: boolean;
  readonly replication:
    | (Backlog & {
        readonly round_trip_ms: number | null;
        readonly lag_unknown_reason?: string | null;
        readonly resources: readonly (Backlog & { readonly kind: string; readonly name: string })[];
      })
    | null;
}

export interface Copy extends Backlog {
  readonly region: string;
  readonly state: LinkState;
  readonly leaving?: boolean;
}

interface RegionLink {
  readonly name: string;
  readonly local: boolean;
  readonly dashboard: string;
}

export const regions = new Collection(async () => {
  const found = await call<{ regions: readonly RegionLink[] }>(`${root}/regions`);
  return found.regions.map((region) => ({ ...region, id: region.name }));
}, 30_000);

interface RegionPolicy {
  readonly name: string;
  readonly regions: readonly string[];
}

export const regionPolicies = async (): Promise<readonly RegionPolicy[]> =>
  (await call<{ policies: readonly RegionPolicy[] }>(`${root}/replication/policies`)).policies;

export interface BucketReplication {
  readonly policy: string;
  readonly home: string | null;
  readonly copies: readonly Copy[];
  /** Removed regions in which the resource asks for a copy. */
  readonly missing: readonly string[];
  readonly rules: Backlog & { readonly caught_up: boolean };
}

export const bucketReplicationOf = (bucket: string): Promise<BucketReplication> =>
  call(`${root}/replication/buckets/${encodeURIComponent(bucket)}`, { mayBeRefused: true });

export const mirrorsOf = async (volume: string): Promise<readonly Copy[]> =>
  (
    await call<{ copies: readonly Copy[] }>(`${root}/replication/volumes/${volume}`, {
      mayBeRefused: true,
    })
  ).copies;
