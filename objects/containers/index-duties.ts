/** Lists a bucket in the work index for the jobs that its rules need. */
import type { ObjectContext } from '../context.ts';
import { type Fields, noFields } from '../fields.ts';
import { containerNameOf, createWorkIndex } from '../work-index.ts';
import type { Container } from './container-service.ts';

/** The kinds of work, by the system field that holds the rules. */
const duties = { 's3-lifecycle': 'lifecycle', 's3-inventory': 'inventory' };

/**
 * Runs after the row is written, because the jobs drop the entries of buckets without rules. Rules
 * that are as in `indexed` are skipped.
 */
export async function indexDuties(
  context: ObjectContext,
  container: Container,
  indexed: Fields = noFields,
): Promise<void> {
  for (const [field, duty] of Object.entries(duties))
    if (field in container.system && container.system[field] !== indexed[field])
      await createWorkIndex(context).ensure(duty, containerNameOf(container));
}
