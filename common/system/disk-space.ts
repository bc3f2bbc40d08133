/** The size and the free space of a file system, from `statfs`, and `fallocate`. */
import type { StatsFs } from 'node:fs';
import { findKoffi, type Koffi } from './koffi.ts';

/** Blocks are counted in `frsize`. virtiofs reports a `bsize` of 1 MiB for blocks of 4 KiB. */
export function spaceOf({ frsize, blocks, bavail }: StatsFs) {
  return { totalBytes: blocks * frsize, freeBytes: bavail * frsize };
}

/** `FALLOC_FL_KEEP_SIZE` and `FALLOC_FL_PUNCH_HOLE` */
const [keepSize, punch] = [1, 2];

let call: ReturnType<ReturnType<Koffi['load']>['func']> | undefined;

/** Frees the blocks of a range. False if the system cannot do it. */
export const punchHole = fallocate(keepSize | punch);

/** Allocates the blocks of a range, and keeps the file's size. False if the system cannot do it. */
export const allocateBlocks = fallocate(keepSize);

function fallocate(mode: number) {
  return (file: number, position: number, bytes: number): Promise<boolean> =>
    new Promise((resolve, reject) => {
      const parameters = ['int', 'int', 'int64_t', 'int64_t'];
      call ??= findKoffi()?.load(null).func('fallocate', 'int', parameters);
      if (call === undefined) return resolve(false);
      call.async(file, mode, position, bytes, (error: unknown, result: number) => {
        if (error) reject(error);
        else resolve(result === 0);
      });
    });
}
