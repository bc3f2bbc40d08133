/** Calls `malloc_trim`, because glibc by itself returns only the end of a heap to the system. */
import { findKoffi } from './koffi.ts';

export function returnFreeMemory(): void {
  findKoffi()?.load(null).func('int malloc_trim(size_t pad)')(0);
}
