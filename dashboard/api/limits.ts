/** The project's quota usage. */
import { Collection } from '../live/collection.ts';
import { call, headersAt } from './http.ts';
import { beyondStorage, own } from './session.ts';

export type Limited =
  | 'servers'
  | 'cpus'
  | 'memory'
  | 'volumes'
  | 'disk'
  | 'addresses'
  | 'networks'
  | 'files';

export interface Use {
  readonly id: Limited;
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

const use = (id: Limited, used = 0, max = -1): Use => (max < 0 ? { id, used } : { id, used, max });

const serverUses = beyondStorage(async () => {
  const { absolute } = (await call<Absolute>('/api/compute/v2.1/limits')).limits;
  return [
    use('servers', absolute.totalInstancesUsed, absolute.maxTotalInstances),
    use('cpus', absolute.totalCoresUsed, absolute.maxTotalCores),
    use('memory', absolute.totalRAMUsed, absolute.maxTotalRAMSize),
  ];
});

async function volumeUses(): Promise<Use[]> {
  const { absolute } = (await call<Absolute>(`/api/volume/v3/${own('project')}/limits`)).limits;
  return [
    use('volumes', absolute.totalVolumesUsed, absolute.maxTotalVolumes),
    use('disk', absolute.totalGigabytesUsed, absolute.maxTotalVolumeGigabytes),
  ];
}

const networkUses = beyondStorage(async () => {
  const { quota } = await call<{ quota: Readonly<Record<'network' | 'floatingip', Counted>> }>(
    `/api/network/v2.0/quotas/${own('project')}/details.json`,
  );
  return [
    use('networks', quota.network.used, quota.network.limit),
    use('addresses', quota.floatingip.used, quota.floatingip.limit),
  ];
});

async function fileUses(): Promise<Use[]> {
  const files = await headersAt(`/api/object-store/v1/AUTH_${own('project')}`);
  const quota =
    files.get('X-Account-Quota-Bytes') ?? files.get('X-Account-Meta-Quota-Bytes') ?? '-1';
  return [use('files', Number(files.get('X-Account-Bytes-Used') ?? 0), Number(quota))];
}

export const uses = new Collection<Use>(async () =>
  (await Promise.all([serverUses(), volumeUses(), networkUses(), fileUses()])).flat(),
);
