import type { MemoryBudget } from '#common';

/** A chunk is held as it was read, as the cipher's output, and as the message. */
const copies = 3;

/** Writes or verifies a chunk of `bytes` within the budget of memory. */
export const backupStep = <T>(
  memory: MemoryBudget,
  bytes: number,
  work: () => Promise<T>,
): Promise<T> => memory.step({ job: 'backup', bytes: copies * bytes }, work);
