/**
 * The binding frees a closed iterator's buffer only at V8's next full collection, which nothing brings on while a scan runs, since V8 does not
 * count that memory. An untouched buffer of the same size, which lives just as long, makes it count.
 */

const ballastBytes = 4 * 1024 * 1024;
const ballastsMax = 256;

/** Young collections keep the target of a `WeakRef`. */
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
