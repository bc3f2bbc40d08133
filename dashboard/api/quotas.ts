/** Reads and sets the quotas of a project. */

import { accountPath } from './buckets/requests.ts';
import { call, headersAt, unless } from './http.ts';
import { isStorageOnly, sessionIdOf } from './session.ts';

export const quotaNames = [
  'objectGib',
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
    objectGib: account && (bytes ? Number(bytes) / 1024 ** 3 : -1),
    instances,
    cores,
    ram,
    volumes,
    gigabytes,
  };
}

export async function setQuotas(project: string, quotas: Quotas): Promise<void> {
  const { objectGib, instances, cores, ram, volumes, gigabytes } = quotas;
  if (objectGib !== undefined)
    await call(accountPath(project), {
      method: 'POST',
      headers: {
        'X-Account-Quota-Bytes': objectGib < 0 ? '' : String(Math.round(objectGib * 1024 ** 3)),
        'X-Account-Meta-Quota-Bytes': '',
      },
    });
  const servers = { quota_set: { instances, cores, ram } };
  if (!isStorageOnly()) await call(compute(project), { method: 'PUT', body: servers });
  await call(volume(project), { method: 'PUT', body: { quota_set: { volumes, gigabytes } } });
}
