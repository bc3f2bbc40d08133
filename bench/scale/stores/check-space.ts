/** Refuses to build stores that the file systems have no space or inodes for. */
import * as fs from 'node:fs';
import { Failure, renderBytes } from '#common';
import type { StoreSpec } from './dataset.ts';

/** The average per replica: a log record, an index entry and a tenth of a blob file. */
export const replicaBytes = 900;
const replicaInodes = 0.105;
/** For the devices' reserve and the writes of the measurements. */
const spareBytes = 1024 ** 3;

/** `parent` holds the devices of stores that have no mounts. */
export function checkSpace(specs: readonly StoreSpec[], parent: string): void {
  const needs = new Map<number, { folder: string; replicas: number }>();
  for (const { objects, replicas, mounts } of specs) {
    const folders = mounts.length > 0 ? mounts : [parent];
    for (const folder of folders) {
      const { dev } = fs.statSync(folder);
      const before = needs.get(dev)?.replicas ?? 0;
      needs.set(dev, { folder, replicas: before + (objects * replicas) / folders.length });
    }
  }
  for (const { folder, replicas } of needs.values()) {
    const { bavail, bsize, files, ffree } = fs.statfsSync(folder);
    const bytes = replicas * replicaBytes + spareBytes;
    const inodes = Math.ceil(replicas * replicaInodes);
    if (bytes > bavail * bsize)
      throw tooSmall(folder, renderBytes(bavail * bsize), renderBytes(bytes));
    // A file system that allocates inodes on demand reports none.
    if (files > 0 && inodes > ffree) throw tooSmall(folder, `${ffree} inodes`, `${inodes}`);
  }
}

function tooSmall(folder: string, free: string, needed: string): Failure {
  const message = `${folder} has ${free} free, and the stores need ${needed}. Choose another place with --keep or --device, or lower --small and --large`;
  return new Failure('busy', 'disk-full', message);
}
