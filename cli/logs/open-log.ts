/** Opens a log of the data folder, with its rotated part. */
import { Failure, systemCodeOf } from '#common/failure';
import type { DataFolder } from '#membership/folder/data-folder';
import { LogReader } from './log-reader.ts';

export function openLog(folder: DataFolder, name: string): LogReader {
  const path = folder.path('log', `${name}.log`);
  try {
    return new LogReader(path, name === 'start' ? folder.path('log', 'start.1.log') : `${path}.1`);
  } catch (cause) {
    if (systemCodeOf(cause) !== 'EACCES') throw cause;
    const message = `${path} cannot be read. Run the command as the owner of the data folder`;
    throw new Failure('denied', 'log-unreadable', message, { cause });
  }
}
