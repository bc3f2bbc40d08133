/** Lists stored stacks that today's rules would refuse or evaluate to other values. */
import { messageOf, type SuspectDocument, type SuspectDocumentSource } from '#common';
import type { StackCore } from '../core.ts';
import { storedStackCheckJob } from '../jobs/check-stored.ts';
import { compute } from '../jobs/compute.ts';
import type { StackRow } from '../tables.ts';
import { isLimit } from '../template/problem.ts';
import { contentOf } from './content.ts';
import { normalizedStackRow } from './view.ts';

const pageMax = 50;

export const invalidStoredStacks = (core: StackCore): SuspectDocumentSource =>
  async function* (signal): AsyncGenerator<SuspectDocument> {
    for (let after = ''; !signal.aborted;) {
      const rows = await core.db
        .selectFrom('stack')
        .selectAll()
        .where('deleted_at_us', 'is', null)
        .where('id', '>', after)
        .orderBy('id')
        .limit(pageMax)
        .execute();
      for (const stack of rows.map(normalizedStackRow)) {
        const cause = await doubtAbout(core, stack);
        if (cause !== undefined)
          yield {
            resource: `stack ${stack.name} (${stack.id}) of project ${stack.project_id}`,
            cause,
            remedy:
              'Correct its template or environment, review the change with `pileus stack plan`, and update the stack. Until a template is changed, the stack is evaluated as before.',
          };
        after = stack.id;
      }
      if (rows.length < pageMax) return;
      await core.clock.sleep(1);
    }
  };

async function doubtAbout(core: StackCore, stack: StackRow): Promise<string | undefined> {
  const content = await contentOf(core, stack.id, stack.wanted);
  try {
    return await compute({ core, stack }, storedStackCheckJob, {
      region: core.region,
      stack,
      content,
    });
  } catch (error) {
    if (isLimit(error)) return `Its template would now be refused: ${messageOf(error)}`;
    throw error;
  }
}
