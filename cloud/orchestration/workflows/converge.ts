/**
 * Converges a stack to its newest revision. Each pass does the following:
 *
 * 1. It advances the actions in progress (`act.ts`). An action is stored before any service is
 *    called for it.
 * 2. It starts the resources whose dependencies are complete (`decide.ts`), and finally deletes
 *    obsolete ones (`cleanup.ts`).
 * 3. It writes all results with the operation's step (`record.ts`). After a crash the pass is
 *    repeated, and idempotency keys let it find what was created.
 */

import Type from 'typebox';
import { isFailure, messageOf } from '#common';
import {
  declareWorkflow,
  rerunLater,
  type StepContext,
  type StepResult,
  type Workflow,
} from '#core/operations';
import { tablesOf } from '#core/state';
import type { StackCore, Tx } from '../core.ts';
import { withBudget } from '../jobs/compute.ts';
import { tokenFor } from '../resource-runtime/rights.ts';
import { startConverging } from '../stack-model/change.ts';
import { discardSnapshot, snapshotsOf } from '../stack-model/snapshots.ts';
import { isAtRest } from '../stack-model/status.ts';
import { findStack, viewOf } from '../stack-model/view.ts';
import type { StackTables } from '../tables.ts';
import { advanceActions } from './act.ts';
import { decide } from './decide.ts';
import { maskedDecision, withMaskedFailures } from './reasons.ts';
import { fail, record } from './record.ts';

const input = Type.Object({ stackId: Type.String() });

/** The stack fails after this many failed passes, so that it never stays in progress. */
const triesMax = 10;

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
            // A retry cannot fix an invalid template.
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
    // A rollback is an ordinary revision, so the operation has nothing to undo.
    pointOfNoReturn: 'advance',
    ended: async (untyped, operation, { stackId }) => {
      const tx = tablesOf<StackTables>(untyped);
      const row = await findStack({ db: tx }, stackId);
      if (row === undefined || row.operation_id !== operation.id) return;
      // Only a held operation can be cancelled: the stack stays as it is, without a rollback.
      const isCancelled = operation.state === 'cancelled';
      if (isCancelled)
        await giveUp(core, tx, stackId, 'Cancelled after a restore of the control plane');
      // The stack may have been revised between the last pass and the operation's end.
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
  const acted = await withMaskedFailures(view, await advanceActions(view));
  const records = acted.filter(({ isDeleted }) => !isDeleted).map(({ resource }) => resource);
  const decision = await maskedDecision(view, await withBudget(() => decide({ ...view, records })));
  const commit: StepResult['commit'] = (untyped) =>
    record(view, acted, decision, tablesOf<StackTables>(untyped));
  // Snapshots are unreachable once their stack is deleted.
  if (decision.settled && stack.action === 'DELETE')
    for (const row of await snapshotsOf(core, stackId))
      await discardSnapshot(core, row, () => tokenFor(core, stack.delegation, stack));
  if (decision.settled) return { commit };
  // Run again at once if resources have started, or a failure may have begun a rollback.
  const isBusy =
    decision.records.length + decision.dropped.length > 0 || decision.failure !== undefined;
  const isNews = acted.some(({ changed }) => changed);
  return {
    commit,
    ...(isBusy || isNews ? { againAfterMs: 0 } : rerunLater(operation, core.clock)),
  };
}

async function giveUp(core: StackCore, tx: Tx, stackId: string, error: unknown): Promise<void> {
  const stack = await findStack({ db: tx }, stackId);
  if (stack !== undefined && !isAtRest(stack))
    await fail(core, tx, { ...stack, rollback: 0 }, messageOf(error));
}
