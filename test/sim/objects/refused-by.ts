/** Maps expected request failures to values. */
import { isFailure } from '#common';

export function refusedBy(error: unknown, code: string): 'refused' {
  if (!isFailure(error) || error.code !== code) throw error;
  return 'refused';
}

/** Undefined if the request failed or its outcome is unknown. */
export async function ignoringFailures<T>(run: () => Promise<T | 'died'>): Promise<T | undefined> {
  try {
    const answer = await run();
    return answer === 'died' ? undefined : answer;
  } catch (error) {
    if (!isFailure(error)) throw error;
    return undefined;
  }
}
