/** The main function of `pileus up` under its supervisor. The caller holds the data folder. */

import * as fs from 'node:fs';
import { dieWithParent, findMemoryLimit, messageOf, systemClock, systemRandom } from '#common';
import { burstPauseMs, watchIdleMemory } from '#common/system/idle-memory';
import { machineTime } from '#common/system/machine-time';
import type { CloudInfo } from '#core/control/calls/call-results';
import { type DataFolder, releaseDataFolder } from '#membership/folder/data-folder';
import type { CloudStatus } from '#membership/status/cloud-status';
import { CrashRecord } from '../process/crash-record.ts';
import { writePidFile } from '../process/pid-files.ts';
import { relaunchStatus, type Supervisor } from '../process/supervisor.ts';
import { readSettings } from '../settings.ts';
import { endFallback, fallBack, prepareFallback, storedSettings } from '../settings-fallback.ts';
import { systemMachine } from '../workers/system-machine.ts';
import { openCloud } from './open-cloud.ts';
import type { CloudStartOptions } from './start-check.ts';
import { notifySystemdReady, reportStartStep, showWelcome } from './start-steps.ts';
import { waitForVault } from './wait-for-vault.ts';

/** The process exits if the orderly close takes longer than this. */
const closeMsMax = 30_000;

interface RunOptions extends CloudStartOptions {
  readonly supervisor: Supervisor;
  /** Set by `--only` or recorded in the data folder. */
  readonly isStorageOnly: boolean;
}

export async function runCloud(
  folder: DataFolder,
  { supervisor, isStorageOnly, ...choice }: RunOptions,
  ready: (info: CloudInfo, status: CloudStatus) => Promise<void>,
): Promise<void> {
  dieWithParent(supervisor.pid);
  writePidFile(folder, 'data-plane', process.pid);
  const isFirst = supervisor.restarts === 0;
  // Whether the supervisor starts no successor. Otherwise the folder stays claimed.
  let isLast = isFirst;
  const stopped = Promise.withResolvers<void>();
  let isCloudStopping = false;
  for (const name of ['SIGTERM', 'SIGINT', 'SIGUSR2'] as const)
    process.on(name, () => {
      isCloudStopping ||= name === 'SIGUSR2';
      stopped.resolve();
    });
  const crashes = recordCrashes(folder, supervisor);
  try {
    const isStopped = stopped.promise.then(() => true);
    const handoverKey = systemRandom.bytes(32);
    const prepared = waitForPeers(folder, choice).then(() =>
      waitForVault(folder, handoverKey, systemRandom),
    );
    if (await Promise.race([prepared, isStopped])) {
      releaseDataFolder(folder, supervisor.pid);
      process.exit(0);
    }
    const components = {
      machine: systemMachine(),
      onStep: reportStartStep,
      supervisor,
      crashes,
      handoverKey,
    };
    const startedWith = storedSettings(folder);
    const cloud = await openCloud(folder, choice, components).catch((error: unknown) => {
      if (!isFirst || !fallBack(folder, messageOf(error))) throw error;
      process.stderr.write(
        `warning: starting with the previous settings, after: ${messageOf(error)}\n`,
      );
      crashes.close();
      process.exit(relaunchStatus);
    });
    endFallback(folder);
    isLast = false;
    if (isFirst) await showWelcome(async () => ready(await cloud.info(), await cloud.status()));
    notifySystemdReady();
    const idleMemory = watchIdleMemory(systemClock, {
      shrinksCaches: isStorageOnly,
      pauseMs: burstPauseMs,
    });
    await stopped.promise;
    crashes.close();
    idleMemory.close();
    if (process.exitCode === relaunchStatus) prepareFallback(folder, startedWith);
    const limit = setTimeout(() => {
      process.stderr.write(`the data plane did not close within ${closeMsMax / 1000} s\n`);
      // The exit itself waits for a hung disk, and `down` must not.
      if (isCloudStopping) releaseDataFolder(folder, supervisor.pid);
      process.exit(process.exitCode ?? 1);
    }, closeMsMax);
    await cloud.close();
    clearTimeout(limit);
  } finally {
    if (isLast) crashes.close();
    if (isLast || isCloudStopping) releaseDataFolder(folder, supervisor.pid);
  }
  // Libraries may leave handles open. All of our own data is closed and synced.
  process.exit(isCloudStopping ? 0 : process.exitCode);
}

function recordCrashes(folder: DataFolder, { lastEnd }: Supervisor): CrashRecord {
  const limitBytes = findMemoryLimit();
  const { bootId } = machineTime();
  const crashes = new CrashRecord({ folder, clock: systemClock, lastEnd, limitBytes, bootId });
  process.once('uncaughtExceptionMonitor', () => crashes.noteExit());
  return crashes;
}

/** With `cloud.peers`, a first start waits until it has joined their cloud or may found it. */
async function waitForPeers(folder: DataFolder, choice: CloudStartOptions): Promise<void> {
  if (fs.existsSync(folder.path('pileus.json'))) return;
  const { cloud } = readSettings(folder);
  if (cloud.peers.length > 0)
    await (await import('./meet-peers.ts')).meetPeers(folder, cloud, choice);
}
