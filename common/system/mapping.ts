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
const populate = 0x8000;
const exclusive = 2;
const withoutWaiting = 4;
const noAccess = 0;
const fixed = 0x10;
const privateAnonymous = 0x22;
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
  let collapsing = Promise.resolve<unknown>(undefined);
  /**
   * Direct writes pin huge pages much faster. It copies the memory, so one thread does it; if the
   * kernel refuses, the small pages stay.
   */
  const useHugePages = (memory: ArrayBuffer, at: number): void => {
    const bytes = memory.byteLength - (memory.byteLength % hugePageBytes);
    if (bytes === 0) return;
    // The callback keeps the memory mapped until the call has ended.
    const run = (done: (bytes: number) => void) =>
      madvise.async(at, bytes, collapse, () => done(memory.byteLength));
    collapsing = collapsing.then(() => new Promise(run));
  };
  return {
    map(file, bytes) {
      // Without this a write to the memory would end the process when the file system is full.
      if (allocate(file, 0, bytes) !== 0) return undefined;
      const reservedBytes = bytes + hugePageBytes;
      const reserved = Number(mmap(0, reservedBytes, noAccess, privateAnonymous, -1, 0));
      if (reserved === failed) return undefined;
      const at = Math.ceil(reserved / hugePageBytes) * hugePageBytes;
      if (Number(mmap(at, bytes, readAndWrite, shared | populate | fixed, file, 0)) === failed) {
        unmap([[reserved, reservedBytes]]);
        return undefined;
      }
      const memory = koffi.view(BigInt(at), bytes);
      markAligned(memory);
      unmapWhenCollected(memory, [reserved, reservedBytes]);
      useHugePages(memory, at);
      return Buffer.from(memory);
    },
    lock: (file) => flock(file, exclusive | withoutWaiting) === 0,
  };
}
