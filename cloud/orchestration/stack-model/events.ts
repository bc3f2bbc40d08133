/** Writes stack events in order, and prunes the oldest. */

import { insertRows } from '#core/state';
import type { StackCore, Tx } from '../core.ts';
import type { ResourceRow, StackEventRow } from '../tables.ts';

export type NewStackEvent = Omit<StackEventRow, 'id' | 'number' | 'at_us'>;
type Outcome = Pick<NewStackEvent, 'action' | 'status' | 'reason'>;

export async function writeEvents(
  core: StackCore,
  tx: Tx,
  events: readonly NewStackEvent[],
): Promise<void> {
  const [first] = events;
  if (first === undefined) return;
  const stackId = first.stack_id;
  const last = await tx
    .selectFrom('stack_event')
    .select(['number', 'at_us'])
    .where('stack_id', '=', stackId)
    .orderBy('number', 'desc')
    .limit(1)
    .executeTakeFirst();
  const from = Number(last?.number ?? 0) + 1;
  // Listings sort by time, so times must increase even if the clock does not.
  const atUs = Math.max(core.nowUs(), Number(last?.at_us ?? 0) + 1);
  await insertRows(
    tx,
    'stack_event',
    events.map((event, index) => ({
      ...event,
      id: core.newId(),
      number: from + index,
      at_us: atUs + index,
    })),
  );
  const oldest = from + events.length - core.settings.eventsPerStack;
  if (oldest > 1)
    await tx
      .deleteFrom('stack_event')
      .where('stack_id', '=', stackId)
      .where('number', '<', oldest)
      .execute();
}

/** Clients wait for the event that has the stack's own name and id. */
export const ofStack = (
  stack: { readonly id: string; readonly name: string },
  what: Outcome,
): NewStackEvent => ({
  stack_id: stack.id,
  resource_name: stack.name,
  physical_id: stack.id,
  type: 'OS::Heat::Stack',
  ...what,
});

export const ofResource = (
  { stack_id, name, physical_id, type }: ResourceRow,
  what: Outcome,
): NewStackEvent => ({ stack_id, resource_name: name, physical_id, type, ...what });
