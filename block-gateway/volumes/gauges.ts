/** The gateway's volume metrics. */
import { Gauge, isFailure, type Metrics } from '#common';
import type { VolumeSpace } from '../engine/head/head.ts';
import type { CacheFigures } from '../engine/reading/block-cache.ts';
import { volumeIdOf } from './contents/content-row.ts';
import type { OpenVolumes } from './open-volumes.ts';

export function exposeVolumes(
  metrics: Metrics,
  { cache, open }: { readonly cache: CacheFigures; readonly open: OpenVolumes },
): void {
  const gauge = (name: string, help: string, value: () => number) =>
    new Gauge({
      name,
      help,
      registers: [metrics],
      collect() {
        this.set(value());
      },
    });
  gauge('pileus_volumes_open', 'Volumes open in this gateway', () => open.count);
  gauge('pileus_volume_cache_bytes', 'Size of the volume read cache', () => cache.bytes);
  gauge('pileus_volume_cache_hits', 'Volume read cache hits', () => cache.hits);
  gauge('pileus_volume_cache_misses', 'Volume read cache misses', () => cache.misses);
  const spaceGauge = (name: string, help: string, field: keyof VolumeSpace) =>
    new Gauge({
      name,
      help,
      labelNames: ['volume'],
      registers: [metrics],
      async collect() {
        const spaces = await spacesOf(open);
        this.reset();
        for (const [volume, space] of spaces) this.set({ volume }, space[field] ?? 0);
      },
    });
  spaceGauge('pileus_volume_used_bytes', 'Live data of an open volume', 'liveBytes');
  spaceGauge(
    'pileus_volume_stored_bytes',
    'Space of an open volume on each replica',
    'storedBytes',
  );
  spaceGauge(
    'pileus_volume_snapshot_bytes',
    'Space of an open volume that only its snapshots keep',
    'pinnedBytes',
  );
}

/** Omits a volume that has just been closed or lost. */
async function spacesOf(open: OpenVolumes): Promise<ReadonlyMap<string, VolumeSpace>> {
  const spaces = new Map<string, VolumeSpace>();
  const measuring = open.volumes().map(async (volume) => {
    try {
      if (volume.failed === undefined) spaces.set(volumeIdOf(volume.head), await volume.space());
    } catch (error) {
      if (!isFailure(error) || error.kind === 'bug') throw error;
    }
  });
  await Promise.all(measuring);
  return spaces;
}
