/**
 * Brings a stack to its newest revision, look by look:
 *
 *  1. What is under way goes on (`act.ts`): a resource's row says what is to be done before anybody asks a service to do it.
 *  2. What has its requirements begins (`decide.ts`); at the end, what nobody wants goes (`cleanup.ts`).
 *  3. All that is written at once, with the operation's step (`record.ts`). Killed before, the next one does the same again: requests carry
 *     keys by which services know them, so that what was made is found.
 */

import Type from 'typebox';
import {
  askAgain,
  declareWorkflow,
  type StepContext,
  type StepResult,
  type Workflow,
} from '#cloud/operations';
import { tablesOf } from '#cloud/state';
import { isFailure, messageOf } from '#common';
import type { StackCore } from '../core.ts';
import { withBudget } from '../jobs/compute.ts';
import { tokenFor } from '../stack-resources/rights.ts';
import { startConverging } from '../stacks/change.ts';
import { discardSnapshot, snapshotsOf } from '../stacks/snapshots.ts';
import { findStack, numbered, viewOf } from '../stacks/view.ts';
import type { StackRow, StackTables } from '../tables.ts';
import { actAll } from './act.ts';
import { decide } from './decide.ts';
import { maskedDecision, withMaskedFailures } from './reasons.ts';
import { fail, record } from './record.ts';

const input = Type.Object({ stackId: Type.String() });

/** After so many looks that failed by themselves, the stack fails: nothing waits for ever. */
const triesMax = 10;

const isAtRest = ({ failure, wanted, settled }: StackRow): boolean =>
  failure !== null || wanted === settled;

export function convergeWorkflow(core: StackCore): Workflow {
  return declareWorkflow({
    name: 'stack.converge',
    input,
    steps: [
      {
        name: 'advance',
        timeoutMs: 600_000,
        retriesMax: triesMax,
        run: async (context) => {
          try {
            return await advance(core, context);
          } catch (error) {
            // A template that is wrong stays so.
            const mayPass = context.attempt <= triesMax && !isFailure(error, 'invalid');
            if (mayPass || isFailure(error, 'closed')) throw error;
            return {
              commit: (untyped) =>
                giveUp(core, tablesOf<StackTables>(untyped), context.input.stackId, error),
            };
          }
        },
      },
    ],
    // Going back is a revision as any other.
    pointOfNoReturn: 'advance',
    ended: async (untyped, operation, { stackId }) => {
      const tx = tablesOf<StackTables>(untyped);
      const row = numbered(
        await tx.selectFrom('stack').selectAll().where('id', '=', stackId).executeTakeFirst(),
      );
      if (row === undefined || row.operation_id !== operation.id) return;
      // Only a held operation can be cancelled: the stack stays as it is, without a rollback.
      const isCancelled = operation.state === 'cancelled';
      if (isCancelled)
        await giveUp(core, tx, stackId, 'Cancelled after a restore of the control plane');
      // Changed between the last look and the end.
      const next =
        isCancelled || isAtRest(row) ? null : await startConverging(core.operations, tx, row);
      await tx.updateTable('stack').set({ operation_id: next }).where('id', '=', stackId).execute();
    },
  });
}

async function advance(
  core: StackCore,
  { input: { stackId }, operation }: StepContext<{ readonly stackId: string }>,
): Promise<StepResult | undefined> {
  const stack = await findStack(core, stackId);
  if (stack === undefined || isAtRest(stack)) return undefined;
  const view = await viewOf(core, stack);
  const acted = await withMaskedFailures(view, await actAll(view));
  const things = acted.filter(({ gone }) => !gone).map(({ thing }) => thing);
  const decision = await maskedDecision(view, await withBudget(() => decide({ ...view, things })));
  const commit: StepResult['commit'] = (untyped) =>
    record(view, acted, decision, tablesOf<StackTables>(untyped));
  // Nobody would find them after that.
  if (decision.settled && stack.action === 'DELETE')
    for (const row of await snapshotsOf(core, stackId))
      await discardSnapshot(core, row, () => tokenFor(core, stack.delegation, stack));
  if (decision.settled) return { commit };
  // A failure may have begun another revision, and what has begun is to be gone on with.
  const isBusy =
    decision.things.length + decision.dropped.length > 0 || decision.failure !== undefined;
  const isNews = acted.some(({ changed }) => changed);
  return { commit, ...(isBusy || isNews ? { againAfterMs: 0 } : askAgain(operation, core.clock)) };
}

async function giveUp(
  core: StackCore,
  tx: ReturnType<typeof tablesOf<StackTables>>,
  stackId: string,
  error: unknown,
): Promise<void> {
  const row = await tx.selectFrom('stack').selectAll().where('id', '=', stackId).executeTakeFirst();
  const stack = numbered(row);
  if (stack !== undefined && !isAtRest(stack))
    await fail(core, tx, { ...stack, rollback: 0 }, messageOf(error));
}
