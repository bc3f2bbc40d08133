/** Payloads whose last consumer may return their memory to a pool (`common/lent-buffers.ts`). */
import type { LentBuffers } from '#common';

/** Smaller payloads may share their memory with other data. */
export const lentBytesMin = 65_536;

/**
 * Wraps `data` as a loan of `buffers`. The memory of `data` must come from `buffers`, and be
 * unshared.
 */
export function lentView(data: Buffer, buffers: LentBuffers | undefined): Buffer {
  if (buffers === undefined || data.length < lentBytesMin) return data;
  return buffers.lendView(data);
}
