import { systemCodeOf } from './failure.ts';

/** What `look` finds; undefined when the file is not there. Asking first and looking then fails when somebody removes it in between. */
export function ifThere<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (systemCodeOf(error) === 'ENOENT') return undefined;
    throw error;
  }
}
