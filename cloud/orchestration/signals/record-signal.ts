/** Writes the event for a signal, and wakes the stack's operation. */

import { findRow } from '#cloud/state';
import type { StackCore, Tx } from '../core.ts';
import { writeEvents } from '../stack-model/events.ts';
import type { ResourceRow } from '../tables.ts';

export async function recordSignal(
  core: StackCore,
  tx: Tx,
  { stack_id, name: resource_name, physical_id, type }: ResourceRow,
  reason: string,
): Promise<void> {
  await writeEvents(core, tx, [
    {
      stack_id,
      resource_name,
      physical_id,
      type,
      action: 'SIGNAL',
      status: 'COMPLETE',
      reason: `Signal: ${reason}`.slice(0, 255),
    },
  ]);
  await wakeStack(core, tx, stack_id);
}

export async function wakeStack(core: StackCore, tx: Tx, id: string): Promise<void> {
  const stack = await findRow(tx, 'stack', { id }, ['operation_id']);
  if (stack?.operation_id) await core.operations.wakeOperation(stack.operation_id, tx);
}
