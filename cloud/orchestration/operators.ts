/** Stacks for operators on the machine: what a change would do, and what a stack waits for. */
import type { StackCore } from './core.ts';
import { stackFailure } from './failures.ts';
import { withBudget } from './jobs/compute.ts';
import { prepareStack } from './jobs/read-stack.ts';
import { type ReplayView, viewOf as viewOfReplay } from './resources/replay.ts';
import { authorOf, tokenFor } from './stack-resources/rights.ts';
import { type Explanation, explainStack } from './stacks/explain.ts';
import { maskedChanges } from './stacks/masked.ts';
import { type PlannedChange, planChanges } from './stacks/plan.ts';
import { replay } from './stacks/replay.ts';
import type { StackRequest } from './stacks/request.ts';
import { numbered, type StackView, viewOf } from './stacks/view.ts';

export interface StackOperators {
  /** `stack`: a name, or an id where several projects have one of that name. What `wanted` does not say stays. */
  plan(stack: string, wanted: StackRequest): Promise<readonly PlannedChange[]>;
  /** The names under which it has its files. */
  fileNames(stack: string): Promise<readonly string[]>;
  explain(stack: string): Promise<Explanation>;
  /** What a scaling group of it would have done in the last days, with what `wanted` says of the stack. */
  replay(stack: string, group: string, days: number, wanted: StackRequest): Promise<ReplayView>;
}

export const stackOperators = (core: StackCore): StackOperators => ({
  plan: async (stack, wanted) => {
    const view = await find(core, stack);
    return await planned(view, wanted, await tokenFor(core, authorOf(view), view.stack));
  },
  fileNames: async (stack) => Object.keys((await find(core, stack)).content.files),
  explain: async (stack) => await explainStack(await find(core, stack)),
  replay: async (stack, group, days, wanted) => {
    const view = await find(core, stack);
    const { definition } = await preparedFor(view, wanted);
    return viewOfReplay(await replay(view, { group, days, definition }));
  },
});

/** Without the secrets that parameters hide. */
export async function planned(
  view: StackView,
  wanted: StackRequest,
  token: string,
): Promise<PlannedChange[]> {
  return await withBudget(async () => {
    const { definition, content } = await preparedFor(view, wanted);
    const plan = await planChanges(view, definition, content, token);
    return await maskedChanges(view, plan, content);
  });
}

const preparedFor = ({ core, stack, content }: StackView, wanted: StackRequest) =>
  prepareStack(core, stack, wanted, { kind: 'plan', former: content });

async function find(core: StackCore, named: string): Promise<StackView> {
  const rows = await core.db
    .selectFrom('stack')
    .selectAll()
    .where('deleted_at_us', 'is', null)
    .where((where) =>
      where.or([
        where('id', '=', named),
        where.and([where('name', '=', named), where('parent_id', 'is', null)]),
      ]),
    )
    .execute();
  const [row, other] = rows;
  if (row === undefined) throw stackFailure('not-found', { entity: 'Stack', name: named });
  if (other !== undefined)
    throw stackFailure('bad-request', {
      why: `Several projects have a stack ${named}. Use its id: ${rows.map(({ id }) => id).join(' or ')}`,
    });
  return await viewOf(core, numbered(row));
}
