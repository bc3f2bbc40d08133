import { jobStep, type Logger } from '#common';

/** A chunk is held as it was read, as the cipher's output, and as the message. */
const copies = 3;

/** Writes or verifies a chunk of `bytes` within the budget of memory. */
export const backupStep = <T>(log: Logger, bytes: number, work: () => Promise<T>): Promise<T> =>
  jobStep(log, { job: 'backup', bytes: copies * bytes }, work);
