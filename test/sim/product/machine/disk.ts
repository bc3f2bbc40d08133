/** `Disk` and the stores' indexes on a simulated machine. Calls take time, and overtake others. */
import {
  type Clock,
  type Disk,
  type DiskFile,
  directBlockBytes,
  diskFailure,
  Failure,
  type Random,
  systemCodeOf,
} from '#common';
import type { IndexStorage } from '#storage-node';
import { MemoryIndex } from '../../../../storage-node/index/memory-index.ts';
import { type Drive, File, Folder } from './drive.ts';
import type { FileSystem } from './file-system.ts';

export interface DiskParts {
  readonly system: FileSystem;
  readonly clock: Clock;
  readonly random: Random;
}

/** One call in this many starts late, as in a thread pool. */
const lateOneIn = 16;

/** Runs `work` when the drive gets to it. Never resolves if the process dies meanwhile. */
export async function onDrive<T>(
  { clock, random }: DiskParts,
  { drive, path, syncs = false }: { drive: Drive; path: string; syncs?: boolean },
  work: () => T,
): Promise<T> {
  const usualMs = syncs ? drive.syncMs : random.below(lateOneIn) === 0 ? 3 : 0.05;
  await clock.sleep(usualMs * (0.5 + random.unit()) * drive.slowness);
  if (drive.hang !== undefined) await drive.hang.then(() => clock.sleep(0));
  drive.check(random, path);
  return work();
}

const translated = (path: string) => (error: unknown) => {
  throw systemCodeOf(error) === undefined ? error : diskFailure(error, path);
};

export function simulatedDisk(parts: DiskParts): Disk {
  const { system } = parts;
  const call = <T>(path: string, work: () => T, syncs = false) =>
    onDrive(parts, { drive: system.driveOf(path), path, syncs }, work).catch(translated(path));
  return {
    open: (path, mode) =>
      call(path, () => {
        const file = mode === 'create' ? system.create(path, new File()) : system.file(path);
        return openFile(parts, path, file);
      }),
    exists: (path) => call(path, () => system.find(path)?.entry !== undefined),
    identify: (path) => {
      const entry = system.find(path)?.entry;
      return typeof entry === 'object' ? String(system.inodeOf(entry)) : undefined;
    },
    makeDirectory: (path) => call(path, () => system.makeFolder(path)),
    list: (path) =>
      call(path, () =>
        system.list(path).map(([name, entry]) => ({ name, isDirectory: entry instanceof Folder })),
      ),
    rename: (from, to) => call(from, () => system.rename(from, to)),
    remove: (path) => call(path, () => system.remove(path)),
    removeTree: (path) => call(path, () => system.remove(path)),
    syncDirectory: (path) => call(path, () => system.sync(system.folder(path)), true),
    space: (path) =>
      call(path, () => {
        const { capacityBytes: totalBytes, freeBytes } = system.get(path).drive;
        return { totalBytes, freeBytes };
      }),
  };
}

/** Most written bytes are the zeros ahead of logs. Files share these pages, which never change. */
const zeros = Buffer.alloc(16 * 1024 ** 2);

function copyOf(chunks: readonly Uint8Array[]): Buffer {
  const bytes = chunks.reduce((sum, { length }) => sum + length, 0);
  const isZero = (chunk: Uint8Array) =>
    zeros.compare(chunk, 0, chunk.length, 0, chunk.length) === 0;
  return bytes <= zeros.length && chunks.every(isZero)
    ? zeros.subarray(0, bytes)
    : Buffer.concat(chunks);
}

function openFile(parts: DiskParts, path: string, file: File): DiskFile {
  const { system, random } = parts;
  const drive = system.driveOf(path);
  let isOpen = true;
  const call = async <T>(work: () => T, syncs = false) => {
    if (!isOpen) throw new Failure('closed', 'file-closed', 'The file was closed');
    drive.lastUse = path;
    return await onDrive(parts, { drive, path, syncs }, work).catch(translated(path));
  };
  // The bytes are taken late, so that a caller who reuses them too early writes wrong ones.
  const write = async (chunks: readonly Uint8Array[], at: number, isDirect: boolean) => {
    system.touch(file);
    return await call(() => drive.write(file, at, copyOf(chunks), isDirect));
  };
  const syncOne = (change: ReturnType<Drive['write']>) =>
    onDrive(parts, { drive, path, syncs: true }, () => file.content.syncOne(change)).catch(
      translated(path),
    );
  const isSound = () => !drive.isDead && drive.errors === undefined;
  return {
    path,
    read: (target, at) => call(() => file.content.read(target, at)),
    readNow: (target, at) => file.content.read(target, at),
    readCached: (target, at) =>
      isSound() ? file.content.read(target.subarray(0, target.length >> random.below(2)), at) : 0,
    write: async (chunks, at) => void (await write(chunks, at, false)),
    writeSynced: async (chunks, at) => await syncOne(await write(chunks, at, false)),
    writeDirect: async (chunks, at, how) => {
      const bytes = chunks.reduce((sum, { length }) => sum + length, 0);
      if (at % directBlockBytes !== 0 || bytes % directBlockBytes !== 0) return 0;
      const change = await write(chunks, at, true);
      if (how?.isSynced === true) await syncOne(change);
      return bytes;
    },
    sync: () => call(() => file.content.sync(), true),
    truncate: (size) =>
      call(() => {
        file.content.apply({ kind: 'truncate', size });
        drive.charge(file);
      }),
    punchHole: (at, bytes) =>
      call(() => {
        file.content.punchHole(at, bytes);
        drive.charge(file);
        return true;
      }),
    size: () => call(() => file.content.length),
    close: async () => {
      isOpen = false;
    },
  };
}

/** The index lives in the store's folder, so it shares the fate of that folder and its drive. */
export function simulatedIndex(parts: DiskParts, path: string, scanMs: number): IndexStorage {
  const { system, random, clock } = parts;
  const callsOn = (drive: Drive) => {
    const checked = <T>(work: () => T) => {
      if (!drive.isIndexDown) return work();
      throw new Failure('unreachable', 'disk-error', 'The index process has ended');
    };
    // Most calls find what they need in memory.
    return async <T>(work: () => Promise<T>, syncs = false): Promise<T> => {
      const isCached = !syncs && !drive.isDead && drive.hang === undefined && random.below(4) > 0;
      if (isCached) return await checked(work);
      return await onDrive(parts, { drive, path, syncs }, () => checked(work)).catch(
        translated(path),
      );
    };
  };
  const stored = () => (system.folder(path).index ??= new MemoryIndex());
  return {
    wipe: () => callsOn(system.driveOf(path))(() => stored().wipe()),
    open: async () => {
      const call = callsOn(system.driveOf(path));
      const index = await call(async () => stored());
      return {
        filterBytes: 4096,
        whenGathered: queueMicrotask,
        lookUp: (keys) => call(() => index.lookUp(keys)),
        scan: async (...scan) => {
          if (scanMs > 0) await clock.sleep(scanMs * random.unit());
          return await call(() => index.scan(...scan));
        },
        apply: (batch) => {
          system.driveOf(path).lastUse = `the index in ${path}`;
          return call(() => index.apply(batch));
        },
        flush: () => call(() => index.flush(), true),
        sizeBytes: 0,
        compact: () => call(() => index.compact()),
        reopen: () => call(() => index.reopen()),
        close: () => index.close(),
      };
    },
  };
}
