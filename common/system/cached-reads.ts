/** Reading what the page cache has without waiting for a disk: `preadv2` with `RWF_NOWAIT`, which Node does not offer, through koffi. */
import { findKoffi } from './koffi.ts';

type Read = (file: number, target: Uint8Array, position: number) => number;

const withoutWaiting = 8;

let read: Read | undefined;

/** Returns how many bytes there were. Whatever keeps it from reading more is left to an ordinary read to meet. */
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
  return (file, base, position) =>
    Number(preadv2(file, { base, length: base.length }, 1, position, withoutWaiting));
}
