/** Joined regions, and the replication of buckets and volumes between them. */
import { Collection } from '../../live/collection.ts';
import { call } from '../http.ts';

const root = '/api/control/v1';

export interface Backlog {
  readonly lag_seconds?: number | null;
  readonly pending_objects?: number;
  readonly pending_bytes?: number;
  readonly failing?: boolean;
  readonly error?: string | null;
}

type LinkState = 'local' | 'connected' | 'unreachable';

export interface JoinedRegion {
  readonly name: string;
  readonly state: LinkState;
  readonly identity_home: boolean;
  readonly replication:
    | (Backlog & {
        readonly round_trip_ms: number | null;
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
