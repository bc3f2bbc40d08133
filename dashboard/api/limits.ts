/** The project's quota usage. */
import { Collection } from '../live/collection.ts';
import { call, headersAt } from './http.ts';
import { sessionIdOf, unlessStorageOnly } from './session.ts';

export type QuotaResource =
  'servers' | 'cpus' | 'memory' | 'volumes' | 'disk' | 'addresses' | 'networks' | 'files';

export interface QuotaEntry {
  readonly id: QuotaResource;
  /** Memory in MiB, volume storage in GiB, object storage in bytes; otherwise a count. */
  readonly used: number;
  /** Absent if unlimited. */
  readonly max?: number;
}

interface Absolute {
  readonly limits: { readonly absolute: Readonly<Record<string, number>> };
}

interface Counted {
  readonly limit: number;
  readonly used: number;
}

const use = (id: QuotaResource, used = 0, max = -1): QuotaEntry =>
  max < 0 ? { id, used } : { id, used, max };

const serverUses = unlessStorageOnly(async () => {
  const { absolute } = (await call<Absolute>('/api/compute/v2.1/limits')).limits;
  return [
    use('servers', absolute.totalInstancesUsed, absolute.maxTotalInstances),
    use('cpus', absolute.totalCoresUsed, absolute.maxTotalCores),
    use('memory', absolute.totalRAMUsed, absolute.maxTotalRAMSize),
  ];
});

async function volumeUses(): Promise<QuotaEntry[]> {
  const { absolute } = (await call<Absolute>(`/api/volume/v3/${sessionIdOf('project')}/limits`))
    .limits;
  return [
    use('volumes', absolute.totalVolumesUsed, absolute.maxTotalVolumes),
    use('disk', absolute.totalGigabytesUsed, absolute.maxTotalVolumeGigabytes),
  ];
}

const networkUses = unlessStorageOnly(async () => {
  const { quota } = await call<{ quota: Readonly<Record<'network' | 'floatingip', Counted>> }>(
    `/api/network/v2.0/quotas/${sessionIdOf('project')}/details.json`,
  );
  return [
    use('networks', quota.network.used, quota.network.limit),
    use('addresses', quota.floatingip.used, quota.floatingip.limit),
  ];
});

async function fileUses(): Promise<QuotaEntry[]> {
  const files = await headersAt(`/api/object-store/v1/AUTH_${sessionIdOf('project')}`);
  const quota =
    files.get('X-Account-Quota-Bytes') ?? files.get('X-Account-Meta-Quota-Bytes') ?? '-1';
  return [use('files', Number(files.get('X-Account-Bytes-Used') ?? 0), Number(quota))];
}

export const quotaEntries = new Collection<QuotaEntry>(async () =>
  (await Promise.all([serverUses(), volumeUses(), networkUses(), fileUses()])).flat(),
);
