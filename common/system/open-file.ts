/** Opens files with O_NOATIME: an atime update makes a cached read wait for the journal. */
import { constants } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { messageOf, systemCodeOf } from '../failure.ts';

const { O_CREAT, O_EXCL, O_NOATIME = 0, O_RDONLY, O_RDWR } = constants;
const flagsOf = { read: O_RDONLY, write: O_RDWR, create: O_RDWR | O_CREAT | O_EXCL };

export async function openFile(path: string, mode: keyof typeof flagsOf): Promise<FileHandle> {
  try {
    return await open(path, flagsOf[mode] | O_NOATIME, 0o600);
  } catch (error) {
    // Only the file's owner may use the flag.
    if (systemCodeOf(error) !== 'EPERM') throw error;
    return await open(path, flagsOf[mode], 0o600);
  }
}

/**
 * Closes the handle of a file that was collected while open, as after the failure of its disk.
 * Node.js would close it on the main thread, which a hung disk blocks, and then end the process.
 */
export const droppedFiles = new FinalizationRegistry<{ path: string; handle: FileHandle }>(
  ({ path, handle }) => {
    process.emitWarning(`${path} was dropped while open, and is closed now`);
    handle.close().catch((error: unknown) => process.emitWarning(`${path}: ${messageOf(error)}`));
  },
);
