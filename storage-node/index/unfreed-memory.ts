/**
 * Makes V8 account for the buffers of closed iterators. The binding frees them only at a full
 * garbage collection, which nothing triggers during a scan. An untouched buffer of the same size
 * and lifetime creates that pressure.
 */

const ballastBytes = 4 * 1024 * 1024;
const ballastsMax = 256;

/** Scavenges do not collect the target of a `WeakRef`. */
const ballast: WeakRef<Buffer>[] = [];
let next = 0;
let uncountedBytes = 0;

export function countUnfreed(bytes: number): void {
  uncountedBytes += bytes;
  if (uncountedBytes < ballastBytes) return;
  ballast[next] = new WeakRef(Buffer.allocUnsafeSlow(uncountedBytes));
  next = (next + 1) % ballastsMax;
  uncountedBytes = 0;
}
