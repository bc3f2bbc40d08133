/**
 * Where a store's index is kept, and which process runs LevelDB for it
 * (storage-node/index/DESIGN.md).
 */
import { stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { diskFailure, type Logger, type Random, type ThreadCalls } from '#common';
import type { DataFolder } from '#membership/folder/data-folder';
import { deviceName } from '#membership/folder/device-name';
import type { IndexLocator, StoreOpenSpec } from '#storage-node';
import { locateIndex } from './index-folder.ts';
import { IndexProcesses } from './index-processes.ts';

export interface IndexSiteParts {
  readonly threads: ThreadCalls;
  readonly folder: DataFolder;
  readonly spec: StoreOpenSpec;
  readonly indexFolder: string;
  readonly watch: IndexLocator['watch'];
  readonly random: Random;
  readonly log: Logger;
}

const ensureCall = 'ensure index process';

/** By data folder, so that a device that is opened again finds the process of its disk. */
const processesOf = new Map<string, IndexProcesses>();

export function indexSiteOf(parts: IndexSiteParts): IndexLocator {
  const { threads, folder, spec, watch, random, log } = parts;
  const indexFolder = parts.indexFolder === '' ? '' : resolve(folder.root, parts.indexFolder);
  const name = `${deviceName(spec.device)}-${spec.store}-${spec.clusterId?.slice(0, 8)}`;
  return {
    watch,
    locate: (path) => locateIndex(path, { indexFolder, name, random, log }),
    async processOf(index) {
      const [dataDisk, ...own] = await Promise.all([folder.root, spec.folder, index].map(diskOf));
      // This process cannot outlive the disk of its data folder anyway.
      if (own.every((disk) => disk === dataDisk)) return undefined;
      return () => threads.call(0, ensureCall, [own.join(' '), index]);
    },
  };
}

/** Called in the main thread. A process serves several devices, so `log` must name none. */
export function offerIndexProcesses(threads: ThreadCalls, folder: DataFolder, log: Logger): void {
  const socketOf = (number: number) => folder.path('run', `index-${number}`);
  const processes =
    processesOf.get(folder.root) ?? new IndexProcesses({ socketOf, clock: folder.clock, log });
  processesOf.set(folder.root, processes);
  threads.offer(ensureCall, (disk: string, index: string) => processes.ensure(disk, index));
}

async function diskOf(path: string): Promise<bigint> {
  try {
    return (await stat(path, { bigint: true })).dev;
  } catch (error) {
    throw diskFailure(error, path);
  }
}
