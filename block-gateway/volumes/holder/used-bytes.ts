/** The allocated bytes of many volumes, for listings. No volume is opened or taken over for it. */
import { inParallel, isFailure, unlessLate } from '#common';
import { nextSegmentOf, type VolumeHead } from '../../volume/head/head.ts';
import { closeRuns } from '../../volume/points/history.ts';
import { ReadOnlyVolume } from '../../volume/reading/read-only-volume.ts';
import { findCurrentHead } from '../contents/content-row.ts';
import type { VolumesOfGateway } from '../volumes.ts';
import type { HolderCall } from './router.ts';

/**
 * By volume ID. It lacks the volumes whose holder is down, and those that were not reached within
 * five seconds. A repeated call gets further, since a closed volume's map is read only once.
 */
export type UsedBytes = (ids: readonly string[]) => Promise<ReadonlyMap<string, number>>;

const limitMs = 5_000;
const inFlightMax = 4;
const rememberedMax = 100_000;

export function usedBytesOf(volumes: VolumesOfGateway): UsedBytes {
  const { context, held, local } = volumes.routerParts;
  /** Every open and every revert raises the epoch. */
  const closed = new Map<string, { readonly version: string; readonly bytes: number }>();

  async function ofClosed(head: VolumeHead): Promise<number> {
    const { id, sizeBytes, encryption } = head;
    const version = `${head.createdUs}/${head.epoch}`;
    const known = closed.get(id);
    if (known?.version === version) return known.bytes;
    // Without a pin, a concurrent writer can make this fail, but not succeed with a wrong map.
    const manifest = { ...head, tail: closeRuns(head.tail, nextSegmentOf(head)) };
    const point = { volumeId: id, sizeBytes, manifest, encryption };
    const volume = await ReadOnlyVolume.open(context, point);
    const bytes = volume.liveBytes;
    volume.close();
    if (closed.size >= rememberedMax) closed.clear();
    closed.set(id, { version, bytes });
    return bytes;
  }

  const atHolder: HolderCall<number | undefined> = async (holder, head) => {
    if (holder !== local) return (await holder.stats(head)).liveBytes;
    const open = held.find(head.id);
    if (open !== undefined) return open.stats().liveBytes;
    return head.gateway === '' ? await ofClosed(head) : undefined;
  };

  return async (ids) => {
    const used = new Map<string, number>();
    const untilMs = context.clock.monotonicMs() + limitMs;
    const measure = async (id: string) => {
      if (context.clock.monotonicMs() > untilMs) return;
      try {
        const head = await findCurrentHead(context.tables, id);
        if (head?.state !== 'ready') return;
        const bytes = await volumes.router.atHolder(head, atHolder, async () => undefined);
        if (bytes !== undefined) used.set(id, bytes);
      } catch (error) {
        if (!isFailure(error) || error.kind === 'bug') throw error;
        context.log.debug({ err: error, volumeId: id }, 'could not measure a volume');
      }
    };
    await unlessLate(context.clock, limitMs, inParallel(ids, inFlightMax, measure));
    return new Map(used);
  };
}
