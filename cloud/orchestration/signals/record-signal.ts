/** Writes the event for a signal, and wakes the stack's operation. */

import type { StackCore, Tx } from '../core.ts';
import { wakeStack } from '../stack-model/change.ts';
import { ofResource, writeEvents } from '../stack-model/events.ts';
import type { ResourceRow } from '../tables.ts';

export async function recordSignal(
  core: StackCore,
  tx: Tx,
  row: ResourceRow,
  text: string,
): Promise<void> {
  const reason = `Signal: ${text}`.slice(0, 255);
  await writeEvents(core, tx, [ofResource(row, { action: 'SIGNAL', status: 'COMPLETE', reason })]);
  await wakeStack(core, tx, row.stack_id);
}
