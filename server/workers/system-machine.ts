/** The machine on which this process really runs. */

import { availableParallelism, hostname } from 'node:os';
import {
  createLogger,
  createMetrics,
  joinKeptMemory,
  openKeptMemory,
  systemClock,
  systemDisk,
  systemFiles,
  systemNet,
  systemRandom,
  usableMemoryBytes,
} from '#common';
import { startOffloadedMd5 } from '#common/crypto/md5';
import { applyInstallSetting } from '#common/system/environment';
import { limitGarbage } from '#common/system/garbage-limit';
import { machineTime } from '#common/system/machine-time';
import { watchDescriptors } from '#common/system/open-files';
import { processTime } from '#common/time/timeline';
import { readMachineLoad } from '#core/dashboard/history/machine-load';
import { findBlockDevices } from '#membership/disks/block-devices';
import type { Machine } from '../process/machine.ts';
import { openSystemThreads } from './system-threads.ts';

export const systemMachine = (): Machine => ({
  clock: systemClock,
  random: systemRandom,
  net: systemNet,
  disk: systemDisk,
  files: systemFiles,
  hostname: hostname(),
  cores: availableParallelism(),
  memoryBytes: usableMemoryBytes(),
  limitGarbage,
  time: machineTime(),
  processTime,
  busyMs: () => performance.eventLoopUtilization().active,
  readLoad: readMachineLoad,
  startMd5: startOffloadedMd5,
  findBlockDevices,
  createLogger,
  createMetrics: (idleness) => createMetrics({ process: true, idleness }),
  prepare: ({ cloud }, { log, observers }, opened) => {
    applyInstallSetting(cloud);
    const descriptors = watchDescriptors(log, observers);
    opened.defer(() => descriptors.stop());
  },
  openMemory: openKeptMemory,
  joinMemory: joinKeptMemory,
  openThreads: openSystemThreads,
  restart: (how) => (how === 'orderly' ? process.kill(process.pid, 'SIGTERM') : process.exit(1)),
});
