/** Two new regions on virtual time, with a replicated volume type in paris. */
import { expect } from 'vitest';
import { Scheduler } from '../volume-service/scheduler.ts';
import { MirrorNetwork, MirrorRegion } from './mirror-region.ts';

export interface MirrorScene {
  readonly network: MirrorNetwork;
  readonly paris: MirrorRegion;
  readonly oslo: MirrorRegion;
  readonly typeId: string;
}

export const seed = Number(process.env.PILEUS_TEST_SEED ?? 1);

export function withTwoRegions(
  run: (scene: MirrorScene) => Promise<void>,
  schedulerSeed = seed,
): Promise<void> {
  return Scheduler.run(schedulerSeed, async (scheduler) => {
    const network = new MirrorNetwork(scheduler);
    try {
      const paris = await MirrorRegion.start('paris', network);
      const oslo = await MirrorRegion.start('oslo', network);
      const volume_type = { name: 'mirrored', extra_specs: { replication_enabled: '<is> True' } };
      const typeId = (await paris.ok('POST', '/types', { volume_type })).volume_type.id;
      await run({ network, paris, oslo, typeId });
    } finally {
      network.isCut = true;
      for (const region of network.started) await region.remove();
    }
  });
}

export const filled = (word: number, bytes = 4096): Buffer =>
  Buffer.from(new Uint32Array(bytes / 4).fill(word).buffer);

export async function createVolume(at: MirrorRegion, more: object = {}): Promise<string> {
  const volume = { size: 1, volume_type: 'mirrored', ...more };
  return (await at.ok('POST', '/volumes', { volume })).volume.id;
}

export const failOver = (at: MirrorRegion, backend_id: string | null) =>
  at.call('PUT', '/os-services/failover_host', { host: 'here@pileus', backend_id });

export async function snapshotsAt(at: MirrorRegion): Promise<string[]> {
  return (await at.ok('GET', '/snapshots')).snapshots.map(({ id }: { id: string }) => id);
}

/** Compares in both regions, as the link does, and retries like its refill. Returns the repairs. */
export async function verify(network: MirrorNetwork, isRefill = false): Promise<number> {
  const regions = [...network.regions.values()];
  const compare = async (at: MirrorRegion) => {
    const region = regions.find((other) => other !== at)?.name ?? '';
    return (await at.mirrors()).compare({ region, isRefill });
  };
  for (let attemptsLeft = isRefill ? 3 : 0; ; attemptsLeft--) {
    const results = (await Promise.all(regions.map(compare))).flat();
    const errors = results.flatMap(({ error }) => error ?? []);
    if (errors.length > 0 && attemptsLeft > 0) continue;
    expect(errors).toEqual([]);
    return results.reduce((sum, { differences }) => sum + differences, 0);
  }
}
