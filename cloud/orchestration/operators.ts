/** The operator commands for stacks: plan, explain and replay. */
import { findOnlyMatch } from '#common/input/only-match';
import type { StackCore } from './core.ts';
import { stackFailure } from './failures.ts';
import { withBudget } from './jobs/compute.ts';
import { prepareStack } from './jobs/read-stack.ts';
import { authorOf, tokenFor } from './resource-runtime/rights.ts';
import { type ReplayView, replayView } from './resources/replay.ts';
import { type Explanation, explainStack } from './stack-model/explain.ts';
import { maskedChanges } from './stack-model/masked.ts';
import { type PlannedChange, planChanges } from './stack-model/plan.ts';
import { replay } from './stack-model/replay.ts';
import type { StackRequest } from './stack-model/request.ts';
import { normalizedStackRow, type StackView, viewOf } from './stack-model/view.ts';

export interface StackOperators {
  /** `stack` is a name, or an id if the name is ambiguous. What `body` omits is unchanged. */
  plan(stack: string, body: StackRequest): Promise<readonly PlannedChange[]>;
  fileNames(stack: string): Promise<readonly string[]>;
  explain(stack: string): Promise<Explanation>;
  /** Simulates a scaling group on the load of the last days, with `body` applied. */
  replay(stack: string, group: string, days: number, body: StackRequest): Promise<ReplayView>;
}

export const stackOperators = (core: StackCore): StackOperators => ({
  plan: async (stack, body) => {
    const view = await find(core, stack);
    return await maskedPlan(view, body, await tokenFor(core, authorOf(view), view.stack));
  },
  fileNames: async (stack) => Object.keys((await find(core, stack)).content.files),
  explain: async (stack) => await explainStack(await find(core, stack)),
  replay: async (stack, group, days, body) => {
    const view = await find(core, stack);
    const { definition } = await preparedFor(view, body);
    return replayView(await replay(view, { group, days, definition }));
  },
});

export async function maskedPlan(
  view: StackView,
  body: StackRequest,
  token: string,
): Promise<PlannedChange[]> {
  return await withBudget(async () => {
    const { definition, content } = await preparedFor(view, body);
    const plan = await planChanges(view, definition, content, token);
    return await maskedChanges(view, plan, content);
  });
}

const preparedFor = ({ core, stack, content }: StackView, body: StackRequest) =>
  prepareStack(core, stack, body, { kind: 'plan', former: content });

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
  const row = findOnlyMatch(rows, {
    kind: 'stack',
    idOrName: named,
    describe: ({ project_id }) => `of project ${project_id}`,
  });
  if (row === undefined) throw stackFailure('not-found', { entity: 'Stack', name: named });
  return await viewOf(core, normalizedStackRow(row));
}
