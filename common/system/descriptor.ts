/** A file descriptor that `using` closes. */
import * as fs from 'node:fs';

export function openDescriptor(
  ...args: Parameters<typeof fs.openSync>
): Disposable & { fd: number } {
  const fd = fs.openSync(...args);
  return { fd, [Symbol.dispose]: () => fs.closeSync(fd) };
}
