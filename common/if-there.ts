import { systemCodeOf } from './failure.ts';

/** Returns undefined if `read` fails with ENOENT. Checking first would race with a removal. */
export function ifThere<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (systemCodeOf(error) === 'ENOENT') return undefined;
    throw error;
  }
}
