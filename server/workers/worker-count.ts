import { Failure } from '#common/failure';
import { findLimit } from '#common/system/open-files';
import { slicesMax } from '#wire';
import type { Settings } from '../settings.ts';

export interface MachineResources {
  readonly cores: number;
  readonly memoryBytes: number;
  /** The devices of this process; 0 for an API node. */
  readonly devices: number;
  /** All of them are on hard disks. */
  readonly hasHardDisks?: boolean;
}

/** A request costs about twice as much with several workers, so two would gain nothing over one. */
const coresMin = 4;
/** Each worker writes a log of its own to every device. */
const workersPerDevice = 8;
/** A hard disk seeks between those logs, and limits a machine long before its cores do. */
const hardDisksPerWorker = 4;
const hardDiskWorkersMin = 3;
const memoryBytesPerWorker = 2 * 1024 ** 3;

/** The workers that serve even without load. */
export function workersMin({ proxy }: Pick<Settings, 'proxy'>, count: number): number {
  return Math.min(count, proxy.httpWorkersMin + 1);
}

export function workerCount(
  { cloud, proxy }: Pick<Settings, 'cloud' | 'proxy'>,
  { cores, memoryBytes, devices, hasHardDisks }: MachineResources,
): number {
  if (cloud.workers > 0) return cloud.workers;
  const limits = [
    // One core in eight is left to disk calls, the garbage collector and the control plane.
    cores < coresMin ? 1 : cores - Math.ceil(cores / 8),
    Math.floor(memoryBytes / memoryBytesPerWorker),
    devices === 0 ? slicesMax : devices * workersPerDevice,
    hasHardDisks
      ? Math.max(hardDiskWorkersMin, Math.ceil(devices / hardDisksPerWorker))
      : slicesMax,
    proxy.httpWorkers < 0 ? slicesMax : proxy.httpWorkers + 1,
  ];
  return Math.min(slicesMax, Math.max(Math.min(...limits), proxy.httpWorkersMin + 1));
}

const gibibyte = 1024 ** 3;
/** The minimum that the launcher demands. */
const mainThreadGib = 8;
const workerGib = 2;

/** V8 aborts the whole process if it cannot reserve the addresses for a thread. */
export function checkAddressSpace(workers: number, limitBytes = findLimit('address space')): void {
  const neededGib = mainThreadGib + workerGib * (workers - 1);
  if (limitBytes === undefined || limitBytes >= neededGib * gibibyte) return;
  const message = `The address space is limited to ${Math.floor(limitBytes / gibibyte)} GiB, and ${workers} workers need ${neededGib} GiB. Raise the limit (ulimit -v, or LimitAS in a systemd unit), or lower cloud.workers`;
  throw new Failure('invalid', 'address-space-limited', message);
}
