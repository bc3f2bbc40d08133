/** The history of the whole cluster, and the largest resources of all projects. */
import type { Named } from '../../live/collection.ts';
import { callWithTimeout, cloudPath } from '../cloud.ts';
import { call } from '../http.ts';
import { callVolumeApi, type Volume } from '../volumes/volumes.ts';

/** In seconds. */
export const historySpans = { minutes: 300, hour: 3_600, day: 86_400, week: 604_800 } as const;
export type HistorySpan = keyof typeof historySpans;

export interface History {
  readonly now: number;
  readonly step_seconds: number;
  readonly times: readonly number[];
  readonly series: Readonly<Record<string, readonly (number | null)[]>>;
  readonly growth: { readonly bytes_per_second: number; readonly observed_seconds: number } | null;
}

export const historyOf = async (span: HistorySpan): Promise<History> =>
  (await callWithTimeout<{ history: History }>(`${cloudPath}/history?span=${span}`, 20_000))
    .history;

export interface Consumer extends Named {
  readonly project_id: string;
  readonly bytes: number;
  readonly objects?: number;
}

export interface Consumers {
  readonly rows: readonly Consumer[];
  readonly isComplete: boolean;
}

export async function largestBuckets(limit: number): Promise<Consumers> {
  const { buckets, complete } = await call<{
    buckets: readonly Omit<Consumer, 'id'>[];
    complete: boolean;
  }>(`${cloudPath}/buckets?limit=${limit}`);
  return {
    rows: buckets.map((one) => ({ ...one, id: `${one.project_id}/${one.name}` })),
    isComplete: complete,
  };
}

export async function largestVolumes(limit: number): Promise<Consumers> {
  const { volumes } = await callVolumeApi<{
    volumes: readonly (Volume & { 'os-vol-tenant-attr:tenant_id': string })[];
  }>(`/volumes/detail?all_tenants=1&sort=size:desc&limit=${limit}`);
  const rows = volumes.map(({ id, name, size, 'os-vol-tenant-attr:tenant_id': project_id }) => ({
    id,
    name,
    project_id,
    bytes: size * 1024 ** 3,
  }));
  return { rows, isComplete: true };
}
