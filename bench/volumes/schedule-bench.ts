/**
 * Measures volumes with rolling snapshots against one without any. Each round takes a snapshot,
 * deletes the oldest, and overwrites 3 % of the volume. It stands for an hour, but gives the
 * cleaner only a second.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { seededRandom } from '#common';
import { type DataFolder, dataFolder } from '#membership/folder/data-folder';
import { call } from '../../server/operator/client.ts';
import { withNbd } from '../nbd-client.ts';
import { type AgedSetup, AgingVolume } from './aged-bench.ts';
import type { PileusServer } from './aged-servers.ts';

/** After the pause. Sizes are for each replica. */
export interface ScheduleFigures {
  readonly snapshots: number;
  /** The data that the volume and its snapshots refer to. */
  readonly referred_bytes: number;
  readonly stored_bytes: number;
  /** For each MiB of a sequential read. */
  readonly read_calls: number;
}

const schedules = [0, 1, 24];
const rounds = 72;
const pageBytes = 8192;
const changedShare = 0.03;
const roundPauseMs = 1000;

export async function measureSchedules(
  server: PileusServer,
  { spanBytes, idleS, say }: AgedSetup,
): Promise<ScheduleFigures[]> {
  const folder = dataFolder(server.data);
  const changed = Math.floor((changedShare * spanBytes) / pageBytes);
  say(`${server.name}: ${rounds} rounds with ${schedules.join(', ')} snapshots`);
  const aged = await Promise.all(
    schedules.map(async (snapshots) => {
      const name = `schedule-${snapshots}`;
      const volume = await AgingVolume.filled(server, name, spanBytes);
      return { name, snapshots, volume };
    }),
  );
  await Promise.all(aged.map((one) => roll(folder, one, changed)));
  say(`${server.name}: idle for ${idleS} s`);
  await sleep(idleS * 1000);
  const shown = await Promise.all(
    aged.map(({ name }) => call(folder, 'volume-show', { volume: name })),
  );
  const figures: ScheduleFigures[] = [];
  for (const [at, { snapshots, volume }] of aged.entries()) {
    // The reads of another volume's cleaner must not count.
    await server.idle();
    figures.push({
      snapshots,
      referred_bytes: spanBytes + snapshots * changed * pageBytes,
      stored_bytes: shown[at]?.stored ?? Number.NaN,
      read_calls: (await volume.scan()).read_calls,
    });
  }
  return figures;
}

function roll(
  folder: DataFolder,
  of: { readonly name: string; readonly snapshots: number; readonly volume: AgingVolume },
  changed: number,
): Promise<void> {
  const { name: volume, snapshots } = of;
  const random = seededRandom(1);
  return withNbd(of.volume.uri, async (client) => {
    for (let round = 0; round < rounds; round++) {
      if (snapshots > 0) await call(folder, 'volume-snapshot', { volume, name: `r${round}` });
      if (snapshots > 0 && round >= snapshots)
        await call(folder, 'volume-snapshot-delete', { volume, snapshot: `r${round - snapshots}` });
      const pages = new Set<number>();
      while (pages.size < changed) pages.add(random.below(client.sizeBytes / pageBytes));
      const data = random.bytes(pageBytes);
      for (const page of pages) await client.write(page * pageBytes, data);
      await client.flush();
      await sleep(roundPauseMs);
    }
  });
}
