/** System calls for mapped memory, through koffi (block-gateway/engine/DESIGN.md). */
import { markAligned } from '../memory/aligned-pool.ts';
import { hugePageBytes, unmap, unmapWhenCollected } from '../memory/aligned-region.ts';
import { loadKoffi } from './koffi.ts';

export interface Mapping {
  /** Allocates the file's first `bytes` and maps them shared; undefined if there is no space. */
  map(file: number, bytes: number): Buffer | undefined;
  /** Locks the file for as long as it is open; false when another process has it. */
  lock(file: number): boolean;
}

const readAndWrite = 3;
const shared = 1;
const exclusive = 2;
const withoutWaiting = 4;
const noAccess = 0;
const fixed = 0x10;
const privateAnonymous = 0x22;
const populateForWriting = 23;
const collapse = 25;
const failed = -1;

let loaded: Mapping | undefined;

/** Throws where koffi has no binary for this system. */
export function loadMapping(): Mapping {
  loaded ??= load();
  return loaded;
}

function load(): Mapping {
  const koffi = loadKoffi();
  const system = koffi.load(null);
  const allocate = system.func('int posix_fallocate(int fd, int64_t offset, int64_t length)');
  const mmap = system.func(
    'intptr_t mmap(uintptr_t at, size_t bytes, int protection, int flags, int fd, int64_t offset)',
  );
  const madvise = system.func('int madvise(uintptr_t at, size_t bytes, int advice)');
  const flock = system.func('int flock(int fd, int operation)');
  /** Huge pages cost a twentieth as much to allocate, and direct writes pin them much faster. */
  const useHugePages = (file: number, at: number, bytes: number): void => {
    const hugeBytes = bytes - (bytes % hugePageBytes);
    // The kernel collapses only a range that has a page. If it refuses, small pages are used.
    for (let offset = 0; offset < hugeBytes; offset += hugePageBytes) allocate(file, offset, 1);
    madvise(at, hugeBytes, collapse);
  };
  /** Without allocation, a write to the memory would end the process on a full file system. */
  const mapAt = (at: number, file: number, bytes: number): boolean => {
    if (allocate(file, bytes - 1, 1) !== 0) return false;
    if (Number(mmap(at, bytes, readAndWrite, shared | fixed, file, 0)) === failed) return false;
    useHugePages(file, at, bytes);
    if (allocate(file, 0, bytes) !== 0) return false;
    madvise(at, bytes, populateForWriting);
    return true;
  };
  return {
    map(file, bytes) {
      const reservedBytes = bytes + hugePageBytes;
      const reserved = Number(mmap(0, reservedBytes, noAccess, privateAnonymous, -1, 0));
      if (reserved === failed) return undefined;
      const at = Math.ceil(reserved / hugePageBytes) * hugePageBytes;
      if (!mapAt(at, file, bytes)) {
        unmap([[reserved, reservedBytes]]);
        return undefined;
      }
      const memory = koffi.view(BigInt(at), bytes);
      markAligned(memory);
      unmapWhenCollected(memory, [reserved, reservedBytes]);
      return Buffer.from(memory);
    },
    lock: (file) => flock(file, exclusive | withoutWaiting) === 0,
  };
}
