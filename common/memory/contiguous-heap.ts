/**
 * Makes the pages of V8's heaps adjacent (decision 138).
 *
 * V8 asks for each page of 256 KiB at a random address, so each needs its own page tables and none
 * can be part of a huge page. If that address is taken, the kernel puts the page next to the last
 * one instead. So all addresses from which V8 chooses are reserved, which takes no memory.
 */
import { findKoffi } from '../system/koffi.ts';
import { type AddressRange, parseMappings, readKernelFile } from './address-space.ts';

/** V8's hints on x86-64, except the lowest, where the C library's heap grows. */
const hinted: AddressRange = { from: 2 ** 38, until: 2 ** 46 };

const protNone = 0;
const mapPrivateAnonymousNoReserve = 0x4022;
const madviseDontDump = 16;

/** Affects all threads, but only later pages, so call it before the program is loaded. */
export function keepHeapContiguous(): void {
  if (process.arch !== 'x64' || isAddressSpaceLimited()) return;
  const libc = findKoffi()?.load(null);
  if (libc === undefined) return;
  const mmap = libc.func('intptr_t mmap(uintptr_t, size_t, int, int, int, int64_t)');
  const munmap = libc.func('int munmap(uintptr_t, size_t)');
  const madvise = libc.func('int madvise(uintptr_t, size_t, int)');
  const taken = parseMappings(readKernelFile('/proc/self/maps'));
  for (const { from, until } of gapsIn(hinted, taken)) {
    const bytes = until - from;
    const at = Number(mmap(from, bytes, protNone, mapPrivateAnonymousNoReserve, -1, 0));
    if (at === from) madvise(at, bytes, madviseDontDump);
    // V8 has taken a page in this gap meanwhile. There are many, so few hints stay free.
    else if (at !== -1) munmap(at, bytes);
  }
}

/** The reservation would count against `ulimit -v`. */
function isAddressSpaceLimited(): boolean {
  return !/^Max address space +unlimited/m.test(readKernelFile('/proc/self/limits'));
}

function gapsIn(range: AddressRange, taken: readonly AddressRange[]): AddressRange[] {
  const gaps: AddressRange[] = [];
  let { from } = range;
  for (const next of [...taken, { from: range.until, until: range.until }]) {
    const until = Math.min(next.from, range.until);
    if (from < until) gaps.push({ from, until });
    from = Math.max(from, next.until);
  }
  return gaps;
}
