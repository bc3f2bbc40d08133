/** Reads and sets the quotas of a project. */

import { accountPath } from './buckets/requests.ts';
import { call, headersAt, unless } from './http.ts';
import { isStorageOnly, sessionIdOf } from './session.ts';

export const quotaNames = [
  'objectBytes',
  'instances',
  'cores',
  'ram',
  'volumes',
  'gigabytes',
] as const;

export type QuotaName = (typeof quotaNames)[number];
/** Compute quotas are absent in a storage-only cloud. */
export type Quotas = Readonly<Partial<Record<QuotaName, number | undefined>>>;

interface QuotaSet {
  readonly quota_set: Quotas;
}

const compute = (project: string) => `/api/compute/v2.1/os-quota-sets/${project}`;
const volume = (project: string) =>
  `/api/volume/v3/${sessionIdOf('project')}/os-quota-sets/${project}`;

export async function quotasOf(project: string): Promise<Quotas> {
  const [account, servers, disks] = await Promise.all([
    unless(403, headersAt(accountPath(project))),
    isStorageOnly() ? undefined : call<QuotaSet>(compute(project)),
    call<QuotaSet>(volume(project)),
  ]);
  const { instances, cores, ram } = servers?.quota_set ?? {};
  const { volumes, gigabytes } = disks.quota_set;
  const bytes = account?.get('X-Account-Quota-Bytes') ?? account?.get('X-Account-Meta-Quota-Bytes');
  return {
    objectBytes: account && Number(bytes || -1),
    instances,
    cores,
    ram,
    volumes,
    gigabytes,
  };
}

export const setObjectQuota = (project: string, bytes: number): Promise<unknown> =>
  call(accountPath(project), {
    method: 'POST',
    headers: {
      'X-Account-Quota-Bytes': bytes < 0 ? '' : String(bytes),
      'X-Account-Meta-Quota-Bytes': '',
    },
  });

export const setComputeQuotas = (project: string, { instances, cores, ram }: Quotas) =>
  call(compute(project), { method: 'PUT', body: { quota_set: { instances, cores, ram } } });

export const setVolumeQuotas = (project: string, { volumes, gigabytes }: Quotas) =>
  call(volume(project), { method: 'PUT', body: { quota_set: { volumes, gigabytes } } });
