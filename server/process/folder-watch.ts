/** Reports a full data folder, keeps its reserve, and restores deleted sockets and PID files. */

import { renderBytes } from '#common/amounts';
import { Failure } from '#common/failure';
import { restoreSockets } from '#common/net';
import { repeatPoll } from '#common/work/jobs';
import { reportFailure, reportSuccess } from '#common/work/observers';
import type { ProcessContext } from '#common/work/process-context';
import { advice } from '#membership/advice/advice';
import { claimDataFolder, type DataFolder } from '#membership/folder/data-folder';
import { refillReserve } from '#membership/folder/space-reserve';
import { writePidFile } from './pid-files.ts';
import type { Supervisor } from './supervisor.ts';

type WatchContext = Pick<ProcessContext<unknown>, 'clock' | 'log' | 'observers' | 'random'>;

/** For logs, indexes and the database. */
export const folderFreeBytesMin = 32 * 1024 * 1024;
const everyMs = 5_000;

export function watchDataFolder(
  { folder, supervisor }: { readonly folder: DataFolder; readonly supervisor?: Supervisor },
  context: WatchContext,
  opened: AsyncDisposableStack,
): void {
  const inodeOf = () => folder.files.statSync(folder.root, { throwIfNoEntry: false })?.ino;
  const inode = inodeOf();
  const run = async () => {
    // A folder that was moved or deleted as a whole is not created again.
    if (inodeOf() !== inode) return;
    await checkSpace(folder, context);
    if (!folder.files.existsSync(folder.path('run', 'pid'))) {
      claimDataFolder(folder, supervisor?.pid);
      if (supervisor !== undefined) writePidFile(folder, 'data-plane', process.pid);
    }
    await restoreSockets(folder.path('run'));
  };
  repeatPoll({ ...context, name: 'check of the data folder', everyMs, run }, opened);
}

async function checkSpace(folder: DataFolder, { observers, random }: WatchContext): Promise<void> {
  const work = {
    name: 'check of free space',
    remedy: advice('free-space', { amount: renderBytes(folderFreeBytesMin), folder: folder.root }),
    isCertain: true,
  };
  const { freeBytes } = await folder.disk.space(folder.root);
  if (freeBytes < folderFreeBytesMin) {
    const message = `The disk of the data folder is full (${renderBytes(freeBytes)} free), so log lines and changes of the control plane can fail`;
    return reportFailure(observers, work, new Failure('busy', 'disk-full', message));
  }
  reportSuccess(observers, work);
  if (freeBytes > 2 * folderFreeBytesMin) await refillReserve(folder, random);
}
