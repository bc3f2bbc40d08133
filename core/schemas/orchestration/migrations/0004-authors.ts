/**
 * Records the author of a stack's content. An existing stack has only the delegation of the last
 * user who acted on it, even by a check, so the author is inferred. A delegation keeps all its
 * roles only if it is the creator's, and the creator made the last change or there was no update.
 */
import type { Transaction } from 'kysely';
import { addColumns, type MigrationDb } from '#core/state';

type Tables = {
  stack: {
    id: string;
    parent_id: string | null;
    user_id: string;
    action: string;
    delegation: string;
    inherited_author: string | null;
    deleted_at_us: number | null;
  };
  stack_resource: {
    id: string;
    stack_id: string;
    physical_id: string | null;
    action: string;
    delegation: string;
    adopted_by: string | null;
  };
  stack_event: { stack_id: string; number: number; physical_id: string | null; action: string };
};
type Db = Transaction<Tables>;
type Stack = Pick<Tables['stack'], 'id' | 'parent_id' | 'user_id' | 'action' | 'delegation'>;

const mark = 'unproven:';

export async function addAuthors(untyped: MigrationDb): Promise<void> {
  await addColumns(untyped, 'stack').text('inherited_author?').execute();
  await addColumns(untyped, 'stack_resource').text('adopted_by?').execute();
  const db = untyped.$extendTables<Tables>() as Db;
  const stacks = await db
    .selectFrom('stack')
    .select(['id', 'parent_id', 'user_id', 'action', 'delegation'])
    .where('deleted_at_us', 'is', null)
    .execute();
  const byId = new Map(stacks.map((stack) => [stack.id, stack]));
  const proven = new Set<string>();
  for (const stack of stacks)
    if (stack.parent_id === null && (await isCreators(db, stack))) proven.add(stack.id);
  for (const stack of stacks) {
    let root: Stack | undefined = stack;
    while (root?.parent_id) root = byId.get(root.parent_id);
    await attribute(db, stack, proven.has(root?.id ?? ''));
  }
}

async function isCreators(db: Db, { id, user_id, action, delegation }: Stack): Promise<boolean> {
  if (!delegation.includes(user_id)) return false;
  if (['CREATE', 'ADOPT', 'UPDATE', 'DELETE'].includes(action)) return true;
  const events = await db
    .selectFrom('stack_event')
    .select(['number', 'action'])
    .where('stack_id', '=', id)
    .where('physical_id', '=', id)
    .execute();
  const isWhole = events.some(({ number }) => Number(number) === 1);
  return isWhole && events.every((event) => event.action !== 'UPDATE');
}

async function attribute(db: Db, stack: Stack, isProven: boolean): Promise<void> {
  const authorOf = (delegation: string) =>
    isProven && delegation.includes(stack.user_id) ? delegation : mark + delegation;
  await db
    .updateTable('stack')
    .set({ inherited_author: authorOf(stack.delegation) })
    .where('id', '=', stack.id)
    .execute();
  const adoptions = await db
    .selectFrom('stack_event')
    .select('physical_id')
    .where('stack_id', '=', stack.id)
    .where('action', '=', 'ADOPT')
    .execute();
  const adopted = new Set(adoptions.map(({ physical_id }) => physical_id));
  const rows = await db
    .selectFrom('stack_resource')
    .select(['id', 'physical_id', 'action', 'delegation'])
    .where('stack_id', '=', stack.id)
    .execute();
  for (const { id, physical_id: physicalId, action, delegation } of rows) {
    const author = authorOf(delegation);
    // A nested stack has the ID of its row, and its own resources.
    const isGiven = physicalId !== null && physicalId !== id;
    const isAdopted = isGiven && (action === 'ADOPT' || adopted.has(physicalId));
    if (author !== delegation || isAdopted)
      await db
        .updateTable('stack_resource')
        .set({ delegation: author, adopted_by: isAdopted ? author : null })
        .where('id', '=', id)
        .execute();
  }
}
