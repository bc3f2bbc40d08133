/**
 * A process's view of a disk, which outlives the process. As with a pool of threads, a write happens some time after it was asked for, with what its buffers
 * hold then, and in any order with others; what a process has under way when it dies does not happen.
 */
import type { Disk, DiskFile, OpenMode } from '#common';
import type { Party, WireParts } from './wire.ts';

const writeMsMax = 0.3;

export function diskOf(owner: Party, disk: Disk, { time, random }: WireParts): Disk {
  // Whoever is dead waits for ever.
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
