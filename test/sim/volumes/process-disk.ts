/**
 * A process's view of its disk. As in a thread pool, writes run later, in any order, and read their
 * buffers only then. Writes that are pending when the process dies never happen.
 */
import type { Disk, DiskFile, OpenMode } from '#common';
import type { SimProcess, WireParts } from './wire.ts';

const writeMsMax = 0.3;

export function diskOf(owner: SimProcess, disk: Disk, { time, random }: WireParts): Disk {
  // A dead process's calls never complete.
  const living = <T>(run: () => Promise<T>): Promise<T> =>
    owner.isAlive ? run() : new Promise<T>(() => undefined);
  const written = async <T>(write: () => Promise<T>): Promise<T> => {
    await time.sleep(random.unit() * writeMsMax);
    return living(write);
  };
  const fileOf = (file: DiskFile): DiskFile => ({
    ...file,
    read: (target, position) => living(() => file.read(target, position)),
    write: (chunks, position) => written(() => file.write(chunks, position)),
    writeSynced: (chunks, position) => written(() => file.writeSynced(chunks, position)),
    writeDirect: (chunks, position, how) => written(() => file.writeDirect(chunks, position, how)),
    sync: () => living(() => file.sync()),
    truncate: (size) => living(() => file.truncate(size)),
    size: () => living(() => file.size()),
    close: () => living(() => file.close()),
  });
  return {
    open: (path: string, mode: OpenMode) => living(async () => fileOf(await disk.open(path, mode))),
    exists: (path) => living(() => disk.exists(path)),
    identify: (path) => disk.identify(path),
    makeDirectory: (path) => living(() => disk.makeDirectory(path)),
    list: (path) => living(() => disk.list(path)),
    rename: (from, to) => living(() => disk.rename(from, to)),
    remove: (path) => living(() => disk.remove(path)),
    removeTree: (path) => living(() => disk.removeTree(path)),
    syncDirectory: (path) => living(() => disk.syncDirectory(path)),
    space: () => disk.space('/'),
  };
}
