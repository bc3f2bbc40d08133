/** Runs a cloud in this process until a signal ends it. */
import { systemClock, systemRandom } from '#common';
import { claimRunning, type DataFolder, releaseRunning } from '#membership/data-folder';
import { openCloud } from './cloud.ts';
import type { CloudInfo, CloudStatus } from './cloud-types.ts';
import { firstSignal } from './first-signal.ts';
import { watchIdleMemory } from './idle-memory.ts';
import type { StartChoice } from './start-check.ts';
import { sayStep, tellReady } from './start-steps.ts';

/** After a signal everything is closed in order; a second signal, or this long, ends the process at once. */
const closeMsMax = 30_000;

export async function runCloud(
  folder: DataFolder,
  choice: StartChoice,
  ready: (info: CloudInfo, status: CloudStatus) => Promise<void>,
): Promise<void> {
  claimRunning(folder);
  const stopped = firstSignal();
  try {
    const cloud = await openCloud(folder, choice, { random: systemRandom, onStep: sayStep });
    await ready(cloud.info, await cloud.status());
    tellReady();
    const idleMemory = watchIdleMemory(systemClock);
    await stopped;
    idleMemory.close();
    const limit = setTimeout(() => process.exit(1), closeMsMax);
    await cloud.close();
    clearTimeout(limit);
  } finally {
    releaseRunning(folder);
  }
  // Libraries may leave handles open; everything of ours is closed and synced by now.
  process.exit(0);
}
