/** Test data that takes its full size wherever it is stored. */
import { createCipheriv, hash } from 'node:crypto';

/** Bytes that do not compress, and are the same for the same label. */
export const noise = (bytes: number, label: string): Buffer<ArrayBuffer> =>
  createCipheriv('aes-128-ctr', hash('md5', label, 'buffer'), Buffer.alloc(16)).update(
    Buffer.alloc(bytes),
  );
