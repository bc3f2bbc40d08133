/** Whoever changes which version of a name is current waits for the others of this process, and tries again where one elsewhere was first. */
import type { ObjectContext } from '../context.ts';
import { objectFailure } from '../failures.ts';
import type { ObjectRef } from '../object-service.ts';

const attemptsMax = 100;

export async function inTurn<T>(
  context: ObjectContext,
  ref: ObjectRef,
  attempt: () => Promise<T | undefined>,
): Promise<T> {
  return await context.locks.run(`${ref.container.id}/${ref.name}`, () => repeated(ref, attempt));
}

/** `attempt` returns undefined to be tried again. */
export async function repeated<T>(
  { name }: ObjectRef,
  attempt: () => Promise<T | undefined>,
): Promise<T> {
  for (let count = 0; count < attemptsMax; count++) {
    const outcome = await attempt();
    if (outcome !== undefined) return outcome;
  }
  throw objectFailure('version-contended', 'Too many write to this object at once', {
    facts: { object: name },
  });
}
