/** The four calls of the system that mapped memory needs and Node does not offer, through koffi (docs/decisions/0012-shared-memory.md). */
import { markAligned } from '../memory/aligned-pool.ts';
import { loadKoffi } from './koffi.ts';

export interface Mapping {
  /** The file's first `bytes`, made for the purpose, as memory that is shared with it; undefined when there is no space. */
  map(file: number, bytes: number): Buffer | undefined;
  /** Locks the file for as long as it is open; false when another process has it. */
  lock(file: number): boolean;
}

const readAndWrite = 3;
const shared = 1;
const populate = 0x8000;
const exclusive = 2;
const withoutWaiting = 4;
const failed = 2n ** 64n - 1n;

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
    'void *mmap(void *at, size_t bytes, int protection, int flags, int fd, int64_t offset)',
  );
  const munmap = system.func('int munmap(void *at, size_t bytes)');
  const flock = system.func('int flock(int fd, int operation)');
  const unmapped = new FinalizationRegistry<{ pointer: unknown; bytes: number }>(
    ({ pointer, bytes }) => munmap(pointer, bytes),
  );
  return {
    map(file, bytes) {
      // Without this a write to the memory would end the process when the file system is full.
      if (allocate(file, 0, bytes) !== 0) return undefined;
      const pointer = mmap(null, bytes, readAndWrite, shared | populate, file, 0);
      if (pointer === null || koffi.address(pointer) === failed) return undefined;
      const memory = koffi.view(pointer, bytes);
      markAligned(memory);
      unmapped.register(memory, { pointer, bytes });
      return Buffer.from(memory);
    },
    lock: (file) => flock(file, exclusive | withoutWaiting) === 0,
  };
}
