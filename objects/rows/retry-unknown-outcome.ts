/** Retries an update whose outcome is unknown. Only for idempotent changes. */
import { isFailure } from '#common';

const triesMax = 10;

export async function retryUnknownOutcome<T>(update: () => Promise<T>): Promise<T> {
  for (let tries = 1; ; tries++)
    try {
      return await update();
    } catch (error) {
      if (!isFailure(error) || error.code !== 'update-contended' || tries === triesMax) throw error;
    }
}
