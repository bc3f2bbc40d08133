/** The space that a volume takes. */
import type { EngineContext } from '../../engine/context.ts';
import type { VolumeHead } from '../../engine/head/head.ts';
import { deletedParentsOf } from '../../engine/points/deleted-parents.ts';
import { oldestInstantMs } from '../../engine/points/instant.ts';
import type { PointReader } from '../point-reader.ts';
import type { Points } from '../points.ts';
import type { VolumeUsage } from '../service.ts';
import { deletedParentOf } from '../views.ts';
import type { Router } from './router.ts';

interface UsageParts {
  readonly points: Points;
  readonly reader: PointReader;
  readonly router: Router;
  readonly context: EngineContext;
}

export async function usageOf(head: VolumeHead, parts: UsageParts): Promise<VolumeUsage> {
  const { points, reader, router, context } = parts;
  const snapshots = (await points.snapshots(head.id)).length;
  const oldestMs = oldestInstantMs(head, context.clock.earliestUs() / 1000);
  const deletedParents = (await deletedParentsOf(context.tables, head)).map(deletedParentOf);
  const shared = { sizeBytes: head.sizeBytes, snapshots, oldestMs, deletedParents };
  if (head.sealed === true) {
    const point = await reader.open(head, undefined);
    try {
      const { liveBytes } = point.volume;
      return { ...shared, liveBytes, storedBytes: liveBytes };
    } finally {
      await point.release();
    }
  }
  const { liveBytes, storedBytes } = await router.atHolder(head, (holder) => holder.stats(head));
  return { ...shared, liveBytes, storedBytes };
}
