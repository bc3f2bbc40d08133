/**
 * In tests, every pool overwrites the memory that returns to it. A use after return, or a buffer
 * that is sent unfilled, then shows as wrong data.
 */
import { poisonsBuffers } from '../system/environment.ts';

export function poison(memory: Uint8Array): void {
  if (poisonsBuffers) memory.fill(0xdb);
}
