/** The temporary folders of a backup and a restore. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import type { DataFolder } from '#membership/folder/data-folder';

type Work<T> = (scratch: string) => Promise<T>;

/** A private temporary folder next to the target, on the same file system. */
export async function withScratch<T>(folder: DataFolder, work: Work<T>): Promise<T> {
  fs.mkdirSync(folder.path('run'), { recursive: true, mode: 0o700 });
  using scratch = fs.mkdtempDisposableSync(join(folder.path('run'), 'backup-'));
  return await work(scratch.path);
}

/** The running cloud exports into this folder, and may be another user if the command is root. */
export function withSharedScratch<T>(folder: DataFolder, work: Work<T>): Promise<T> {
  const hadRunFolder = fs.existsSync(folder.path('run'));
  return withScratch(folder, (scratch) => {
    if (process.getuid?.() === 0) {
      const { uid, gid } = fs.statSync(folder.path('pileus.json'));
      for (const path of hadRunFolder ? [scratch] : [scratch, folder.path('run')])
        fs.lchownSync(path, uid, gid);
    }
    return work(scratch);
  });
}
