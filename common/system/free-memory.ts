/** Gives the system what the C library's heap has free: `malloc_trim`, which Node does not offer, through koffi. By itself glibc returns only the end of a heap. */
import { findKoffi } from './koffi.ts';

export function returnFreeMemory(): void {
  findKoffi()?.load(null).func('int malloc_trim(size_t pad)')(0);
}
