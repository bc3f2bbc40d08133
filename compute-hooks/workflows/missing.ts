/** Treats deleting an already deleted resource as success. */
import { isFailure } from '#common';

export async function ignoreMissing(work: () => Promise<unknown>): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (!isFailure(error, 'missing')) throw error;
  }
}
