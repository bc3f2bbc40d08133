/** Steps are repeated after a crash, so a deletion treats `missing` as success. */
import { isFailure } from '#common';

export async function ignoreMissingResource(work: () => Promise<unknown>): Promise<void> {
  try {
    await work();
  } catch (error) {
    if (!isFailure(error) || error.kind !== 'missing') throw error;
  }
}
