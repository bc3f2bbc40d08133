/** Starts the jobs that release what has expired in volumes. One member runs them for all. */
import type { VolumesOfGateway } from '#block-gateway';
import { startJob } from '#common';
import type { ServerContext } from '../../process/context.ts';
import type { Objects } from '../objects.ts';
import type { DataPlaneParts } from '../parts.ts';
import type { Storage } from '../storage.ts';

export function startVolumeExpiry(
  { expiry }: VolumesOfGateway,
  { folder, isPaused, projectIds }: DataPlaneParts & Storage & Objects,
  { clock, log, observers }: ServerContext,
  opened: AsyncDisposableStack,
): void {
  const timer = startJob(expiry.work(), {
    clock,
    log,
    observers,
    isPaused,
    restRatio: 3,
    idleMs: 60_000,
  });
  opened.defer(() => timer.stop());
  opened.defer(expiry.onRelease(timer.wake));
  const review = startJob(expiry.reviewWork(projectIds), {
    clock,
    log,
    observers,
    // In a new folder, the control plane has yet to write the list of projects.
    isPaused: () => isPaused() || !folder.files.existsSync(folder.path('state', 'identity.copy')),
    restRatio: 20,
    idleMs: 86_400_000,
  });
  opened.defer(() => review.stop());
}
