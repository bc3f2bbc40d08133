/** The thread of `digests.ts`: hashes the buffers that arrive on a port, and returns them. */
import { createHash } from 'node:crypto';
import type { Bytes, HashJob, ImageHashes } from './digests.ts';

/** Returns undefined if the port is closed before the end of the data. */
export function digest({ algorithms, port }: HashJob): Promise<ImageHashes | undefined> {
  const hashes = algorithms.map((name) => [name, createHash(name)] as const);
  return new Promise((resolve) => {
    port.on('message', (order: { readonly bytes: Bytes; readonly length: number } | 'finish') => {
      if (order === 'finish') {
        const digests = hashes.map(([name, hash]) => [name, hash.digest('hex')]);
        resolve(Object.fromEntries(digests) as ImageHashes);
        port.close();
        return;
      }
      const { bytes, length } = order;
      for (const [, hash] of hashes) hash.update(bytes.subarray(0, length));
      port.postMessage(bytes, [bytes.buffer]);
    });
    port.on('close', () => resolve(undefined));
  });
}
