/** Page-aligned memory. The garbage collector frees it, so no view can outlive it. */
import { findKoffi, type Koffi } from '../system/koffi.ts';
import { wasmMemory } from '../webassembly.ts';

export const hugePageBytes = 2 * 1024 * 1024;

export interface Region {
  readonly buffer: ArrayBuffer;
  /** Returns all pages of the region to the system now. */
  readonly discard?: () => void;
}

/** `bytes` is a multiple of `hugePageBytes`. Undefined when the system refuses. */
export type AllocateRegion = (bytes: number, wantsHugePages: boolean) => Region | undefined;

const protReadWrite = 3;
const mapPrivateAnonymous = 0x22;
const madviseDontNeed = 4;
const madviseHugePage = 14;

let allocate: AllocateRegion | undefined;

export const allocateRegion: AllocateRegion = (bytes, wantsHugePages) => {
  if (allocate === undefined) {
    const koffi = process.platform === 'linux' ? findKoffi() : undefined;
    allocate = koffi === undefined ? allocateWasmRegion : mappedRegions(koffi);
  }
  return allocate(bytes, wantsHugePages);
};

/**
 * For memory that a device fills only once. A hypervisor takes free huge pages back from its guest,
 * and a new one then costs ten times as much as the same amount in small pages.
 */
export const allocateSmallPages: AllocateRegion = (bytes) => allocateRegion(bytes, false);

/** Without koffi, only WebAssembly memory is known to be aligned. */
export const allocateWasmRegion: AllocateRegion = (bytes) => {
  try {
    return { buffer: wasmMemory(bytes).buffer };
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
};

export type Mapping = readonly [at: number, bytes: number];

const ownMappings = new Set<Mapping>();
const collected = new FinalizationRegistry<Mapping>(
  (mapping) => ownMappings.delete(mapping) && unmap([mapping]),
);
let munmap: ((...mapping: Mapping) => unknown) | undefined;

export function unmapWhenCollected(memory: ArrayBuffer, mapping: Mapping): void {
  ownMappings.add(mapping);
  collected.register(memory, mapping);
}

/** For a thread that is about to end, since finalizers do not run then. */
export function disownMappings(): Mapping[] {
  const all = [...ownMappings];
  ownMappings.clear();
  return all;
}

/** Frees what `disownMappings` returned, after that thread has ended. */
export function unmap(mappings: readonly Mapping[]): void {
  for (const mapping of mappings) {
    munmap ??= findKoffi()?.load(null).func('int munmap(uintptr_t, size_t)');
    munmap?.(...mapping);
  }
}

function mappedRegions(koffi: Koffi): AllocateRegion {
  const libc = koffi.load(null);
  const mmap = libc.func('intptr_t mmap(void *, size_t, int, int, int, int64_t)');
  const madvise = libc.func('int madvise(uintptr_t, size_t, int)');
  return (bytes, wantsHugePages) => {
    // Kernels before 6.7 do not align a mapping to a huge page. The slack is never touched.
    const mappedBytes = bytes + hugePageBytes;
    const mapped = Number(mmap(null, mappedBytes, protReadWrite, mapPrivateAnonymous, -1, 0));
    if (mapped === -1) return undefined;
    const at = Math.ceil(mapped / hugePageBytes) * hugePageBytes;
    if (wantsHugePages) madvise(at, bytes, madviseHugePage);
    const buffer = koffi.view(BigInt(at), bytes);
    unmapWhenCollected(buffer, [mapped, mappedBytes]);
    return { buffer, discard: () => madvise(at, bytes, madviseDontNeed) };
  };
}
