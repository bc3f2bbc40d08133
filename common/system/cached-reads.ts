/**
 * Reads what the page cache has without waiting for a disk, through koffi, since Node offers
 * neither call. `preadv2` with `RWF_NOWAIT` waits for no page. But for a missing page it may start
 * readahead, which waits for extent metadata and for space in the disk's queue. So `cachestat`
 * (Linux 6.5) is asked first.
 */
import { findKoffi, type Koffi } from './koffi.ts';

type Read = (file: number, target: Uint8Array, position: number) => number;

const withoutWaiting = 8;
/** The same on all architectures. */
const cachestatCall = 451;

let read: Read | undefined;

/** Returns the number of bytes read. Errors are left for an ordinary read to report. */
export function readCached(file: number, target: Uint8Array, position: number): number {
  read ??= load();
  return Math.max(0, read(file, target, position));
}

function load(): Read {
  const koffi = findKoffi();
  // Nothing counts as cached then, and all reads go to a thread.
  if (koffi === undefined) return () => 0;
  const piece = koffi.pointer(koffi.struct({ base: 'void *', length: 'size_t' }));
  const parameters = ['int', piece, 'int', 'int64_t', 'int'];
  const preadv2 = koffi.load(null).func('preadv2', 'intptr_t', parameters);
  const hasMissingPages = loadCachestat(koffi);
  return (file, base, position) =>
    hasMissingPages(file, position, base.length)
      ? 0
      : Number(preadv2(file, { base, length: base.length }, 1, position, withoutWaiting));
}

/** The check returns false on a kernel without `cachestat`. */
function loadCachestat(koffi: Koffi): (file: number, position: number, bytes: number) => boolean {
  const libc = koffi.load(null);
  const pageBytes = Number(libc.func('getpagesize', 'int', [])());
  const syscall = libc.func('syscall', 'long', ['long', 'long', 'void *', 'void *', 'long']);
  // Two and five numbers of 64 bits, little-endian.
  const [range, counts] = [new Uint32Array(4), new Uint32Array(10)];
  return (file, position, bytes) => {
    range[0] = position;
    range[1] = position / 2 ** 32;
    range[2] = bytes;
    if (bytes === 0 || syscall(cachestatCall, file, range, counts, 0) !== 0) return false;
    const pages = Math.ceil((position + bytes) / pageBytes) - Math.floor(position / pageBytes);
    return (counts[0] ?? 0) < pages;
  };
}
