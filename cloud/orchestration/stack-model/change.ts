/** Starts a change of a stack: writes a revision, and starts or wakes its operation. */
import type { Operations } from '#core/operations';
import { findRow, insertRows, updateRows } from '#core/state';
import type { Content, StackCore, Tx } from '../core.ts';
import { stackFailure } from '../failures.ts';
import type { StackRow } from '../tables.ts';
import { contentOf, emptyContent, encryptContent, persistentContent } from './content.ts';
import { ofStack, writeEvents } from './events.ts';
import { endSnapshot } from './snapshots.ts';
import { reasonOf } from './status.ts';

export interface Revision {
  readonly action: string;
  readonly content: Content;
  /** The requester's. The revision runs with no role that the requester or the author lacks. */
  readonly delegation?: string;
  readonly set?: Partial<Pick<StackRow, 'rollback' | 'timeout_mins' | 'tags_json' | 'cause'>>;
}

export interface NewStack {
  readonly id: string;
  readonly projectId: string;
  readonly userId: string;
  readonly userName: string;
  readonly name: string;
  readonly delegation: string;
  readonly rollback: boolean;
  readonly timeoutMins: number | undefined;
  readonly tags: readonly string[];
  readonly isAdopted?: boolean;
  readonly parent?: { readonly id: string; readonly resource: string; readonly depth: number };
}

export async function createStack(
  core: StackCore,
  tx: Tx,
  stack: NewStack,
  content: Content,
): Promise<StackRow> {
  const { parent, projectId, name } = stack;
  if (parent === undefined) await checkNameAndQuota(core, tx, projectId, name);
  const secret = core.sealer.seal(stack.id, core.random.bytes(32).toString('base64'));
  const row = newStackRow(stack, secret, core.nowUs());
  await insertRows(tx, 'stack', row);
  return await revise(core, tx, row, {
    action: stack.isAdopted ? 'ADOPT' : 'CREATE',
    content: { author: stack.delegation, ...content },
  });
}

async function checkNameAndQuota(
  core: StackCore,
  tx: Tx,
  projectId: string,
  name: string,
): Promise<void> {
  const mine = tx
    .selectFrom('stack')
    .where('project_id', '=', projectId)
    .where('parent_id', 'is', null)
    .where('deleted_at_us', 'is', null);
  if ((await mine.select('id').where('name', '=', name).executeTakeFirst()) !== undefined)
    throw stackFailure('stack-exists', { name });
  const { stacksPerProject: max } = core.settings;
  const { count } = await mine
    .select((select) => select.fn.countAll<number>().as('count'))
    .executeTakeFirstOrThrow();
  if (max >= 0 && Number(count) >= max)
    throw stackFailure('request-limit', {
      why: `Request limit exceeded: You have reached the maximum stacks per project, ${max}. Please delete some stacks.`,
    });
}

export async function revise(
  core: StackCore,
  tx: Tx,
  stack: StackRow,
  revision: Revision,
): Promise<StackRow> {
  const number = stack.wanted + 1;
  const now = core.nowUs();
  const { action, content } = revision;
  if (stack.action === 'SNAPSHOT')
    await endSnapshot(
      tx,
      stack.id,
      'FAILED',
      'The stack was changed before the snapshot completed. Create another snapshot',
    );
  await insertRows(tx, 'stack_revision', {
    stack_id: stack.id,
    number,
    action,
    content: encryptContent(core.sealer, stack.id, number, content),
  });
  const changed: StackRow = {
    ...stack,
    cause: null,
    ...revision.set,
    wanted: number,
    action,
    failure: null,
    begun_at_us: now,
    ...(stack.wanted === 0 ? {} : { updated_at_us: now }),
    delegation: revision.delegation ?? stack.delegation,
    operation_id: await awake(core, tx, stack),
  };
  await updateRows(tx, 'stack', { id: stack.id }, changed);
  await writeEvents(core, tx, [
    ofStack(stack, { action, status: 'IN_PROGRESS', reason: reasonOf(changed) }),
  ]);
  return changed;
}

/** The rollback revision: the last committed content, or an empty stack if there is none. */
export async function rollbackOf(
  core: StackCore,
  tx: Tx,
  stack: StackRow,
  cause: string,
): Promise<Revision> {
  const { id, committed, wanted } = stack;
  const known = await contentOf(core, id, committed === 0 ? wanted : committed, tx);
  const content = committed === 0 ? emptyContent(known) : persistentContent(known);
  const rollback = { sinceUs: Number(stack.begun_at_us) };
  return { action: 'ROLLBACK', content: { ...content, rollback }, set: { cause } };
}

/** False once the cleanup has begun. Only a creation can roll back to an empty stack. */
export const canRollBack = ({ action, committed, wanted }: StackRow): boolean =>
  committed !== wanted && (action === 'CREATE' || (action === 'UPDATE' && committed > 0));

async function awake(core: StackCore, tx: Tx, stack: StackRow): Promise<string> {
  if (stack.operation_id === null) return await startConverging(core.operations, tx, stack);
  await core.operations.wakeOperation(stack.operation_id, tx);
  return stack.operation_id;
}

export async function startConverging(
  operations: Operations,
  tx: Tx,
  stack: Pick<StackRow, 'id' | 'project_id' | 'user_id'>,
): Promise<string> {
  const { id } = await operations.start(
    {
      workflow: 'stack.converge',
      input: { stackId: stack.id },
      projectId: stack.project_id,
      userId: stack.user_id,
      resource: { type: 'stack', id: stack.id },
    },
    tx,
  );
  return id;
}

export async function wakeStack(core: StackCore, tx: Tx, id: string): Promise<void> {
  const stack = await findRow(tx, 'stack', { id }, ['operation_id']);
  if (stack?.operation_id) await core.operations.wakeOperation(stack.operation_id, tx);
}

export function newStackRow(stack: NewStack, secret: string, now: number): StackRow {
  const { parent, projectId, name } = stack;
  return {
    id: stack.id,
    project_id: projectId,
    user_id: stack.userId,
    user_name: stack.userName,
    name,
    parent_id: parent?.id ?? null,
    parent_resource: parent?.resource ?? null,
    depth: parent === undefined ? 0 : parent.depth + 1,
    wanted: 0,
    settled: 0,
    committed: 0,
    has_leftovers: 0,
    action: 'CREATE',
    failure: null,
    cause: null,
    delegation: stack.delegation,
    rollback: stack.rollback ? 1 : 0,
    timeout_mins: stack.timeoutMins ?? null,
    inherited_author: null,
    tags_json: JSON.stringify(stack.tags),
    secret,
    operation_id: null,
    created_at_us: now,
    updated_at_us: null,
    deleted_at_us: null,
    begun_at_us: now,
  };
}
