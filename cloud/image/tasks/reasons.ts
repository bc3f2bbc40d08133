/** Puts a failure's details into its message, because an operation stores only the message. */
import { Failure, isFailure } from '#common';
import { imageFailures } from '../failures.ts';

export async function withDetailedMessage<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!isFailure(error)) throw error;
    throw new Failure(error.kind, error.code, userMessageOf(error), { cause: error });
  }
}

function userMessageOf({ code, facts, message }: Failure): string {
  const entry = Object.entries(imageFailures).find(([known]) => known === code)?.[1];
  if (entry !== undefined) return entry.say(facts);
  return typeof facts.reason === 'string' ? facts.reason : message;
}
