/** Calls `malloc_trim`, because glibc by itself returns only the end of a heap to the system. */
import { findKoffi } from './koffi.ts';

let mallocTrim: ReturnType<typeof findMallocTrim>;

export function returnFreeMemory(): void {
  mallocTrim ??= findMallocTrim();
  mallocTrim?.(0);
}

/** musl has no `malloc_trim`, and returns memory by itself. */
function findMallocTrim() {
  const library = findKoffi()?.load(null);
  try {
    return library?.func('int malloc_trim(size_t pad)');
  } catch (error) {
    if (error instanceof Error) return undefined;
    throw error;
  }
}
