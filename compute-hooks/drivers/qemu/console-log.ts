/** Reads and trims the log of a guest's serial console. */
import * as fs from 'node:fs';
import { ifThere } from '#common';

const earlier = (path: string) => `${path}.0`;

export function readConsole(path: string, bytesMax: number): Buffer {
  const now = tail(path, bytesMax);
  const before = tail(earlier(path), bytesMax - now.length);
  return Buffer.concat([before, now]);
}

function tail(path: string, bytesMax: number): Buffer {
  const file = bytesMax <= 0 ? undefined : ifThere(() => fs.openSync(path, 'r'));
  if (file === undefined) return Buffer.alloc(0);
  try {
    const { size } = fs.fstatSync(file);
    const bytes = Buffer.alloc(Math.min(size, bytesMax));
    const read = fs.readSync(file, bytes, 0, bytes.length, size - bytes.length);
    return bytes.subarray(0, read);
  } finally {
    fs.closeSync(file);
  }
}

/** QEMU opens the file in append mode, so it can be truncated in place. */
export function trimConsole(path: string, bytesMax: number): void {
  const size = ifThere(() => fs.statSync(path).size);
  if (size === undefined || size < bytesMax / 2) return;
  fs.copyFileSync(path, earlier(path));
  fs.truncateSync(path, 0);
}
