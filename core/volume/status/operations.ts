/** Locks a row for an operation and unlocks it, in the transactions that begin and end it. */

import type { Operation, Workflow } from '#core/operations';
import { type AnyTransaction, tablesOf } from '#core/state';
import { callerOf } from '../caller.ts';
import type { VolumeCore } from '../core.ts';
import type { Tx } from '../database.ts';
import { volumeFailure } from '../failures.ts';
import { refuseMirrorById } from '../mirrors/mirror-rules.ts';
import { findRow, type OperatedTable, setOperationColumns } from '../rows.ts';
import { refuseOnShare } from '../shares/share-rules.ts';
import type { VolumeTables } from '../tables.ts';
import { addUserMessage, type UserMessageSpec } from './messages.ts';
import { failureMessage } from './operation-failure.ts';

export interface RowOperationSpec {
  readonly table: OperatedTable;
  readonly id: string;
  /** Determines the row's status while the operation runs (`status.ts`). */
  readonly kind: string;
  /** Defaults to `kind`. */
  readonly workflow?: string;
  readonly input: object;
  readonly projectId: string;
}

/** An API request, or an operator's command. */
export interface Requester {
  readonly caller: { readonly userId: string } | undefined;
  readonly requestId: string;
}

/** Resource types, as operations and messages name them. */
export const resourceTypes: Readonly<Record<OperatedTable, string>> = {
  volume: 'volume',
  volume_snapshot: 'snapshot',
  volume_backup: 'backup',
  volume_group: 'group',
  volume_group_snapshot: 'group_snapshot',
};

/** Fails if another operation holds the row. */
export async function beginRowOperation(
  core: VolumeCore,
  transaction: Tx,
  request: Requester,
  beginning: RowOperationSpec,
): Promise<string> {
  const { table, id, kind } = beginning;
  const operation = await core.operations.start(
    {
      workflow: beginning.workflow ?? kind,
      input: beginning.input,
      projectId: beginning.projectId,
      userId: callerOf(request).userId,
      requestId: request.requestId,
      resource: { type: resourceTypes[table], id },
    },
    transaction,
  );
  await lockRowForOperation(transaction, table, id, operation.id, kind);
  return operation.id;
}

export async function lockRowForOperation(
  transaction: Tx,
  table: OperatedTable,
  id: string,
  operationId: string,
  kind: string,
): Promise<void> {
  if (table === 'volume') refuseOnShare(await findRow(transaction, table, id), kind);
  const taken = await transaction
    .updateTable(table as 'volume')
    .set({
      operation_id: operationId,
      operation_kind: kind,
      failure: null,
      said_status: null,
    })
    .where('id', '=', id)
    .where('operation_id', 'is', null)
    .$if(table === 'volume', (update) => update.where('mirror_of', 'is', null))
    .executeTakeFirst();
  if (taken.numUpdatedRows === 1n) return;
  if (table === 'volume') await refuseMirrorById(transaction, id);
  throw volumeFailure('refused', {
    why: `Invalid ${resourceTypes[table]}: another operation is in progress on ${id}. Retry when it has finished.`,
  });
}

/** Unlocks the row. A failure is stored in the row, and its project gets a user message. */
export async function finishRowOperation(
  core: VolumeCore,
  untyped: AnyTransaction,
  table: OperatedTable,
  id: string,
  operation: Operation,
): Promise<void> {
  const transaction = tablesOf<VolumeTables>(untyped);
  const failure = operation.state === 'succeeded' ? null : failureMessage(operation);
  await setOperationColumns(transaction, table, id, { operation_id: null, failure }, operation.id);
  if (failure === null) return;
  const resource = { type: resourceTypes[table], id };
  await reportToUser(core, transaction, operation, { resource, text: failure });
}

/**
 * A deletion or a rollback that fails is retried and does not end, so its project is told while the
 * failure lasts. The message has the operation's ID.
 */
export const withStuckMessage = (core: VolumeCore, workflow: Workflow): Workflow => ({
  ...workflow,
  stuck: async (untyped, operation, cause) => {
    const { id, resource, error, state } = operation;
    if (resource === undefined) return;
    const text =
      state === 'undoing'
        ? `The operation is being rolled back (${error?.message ?? 'cancelled'}), and the rollback is retried until it succeeds: ${cause}`
        : `The operation cannot finish, and is retried until it succeeds: ${cause}`;
    await reportToUser(core, tablesOf(untyped), operation, { id, resource, text });
  },
});

async function reportToUser(
  core: VolumeCore,
  transaction: Tx,
  { projectId, workflow, requestId = '' }: Operation,
  message: Pick<UserMessageSpec, 'id' | 'resource' | 'text'>,
): Promise<void> {
  if (projectId === undefined) return;
  const type = message.resource.type.toUpperCase();
  await addUserMessage(core, transaction, {
    ...message,
    projectId,
    resource: { type, id: message.resource.id },
    event: `VOLUME_${type}_${workflow.toUpperCase().replace('.', '_')}`,
    requestId,
  });
}

/** Records that the operation, which holds the row, has created its resource. */
export const markCreated = (tx: AnyTransaction, table: OperatedTable, id: string, by: Operation) =>
  setOperationColumns(tablesOf(tx), table, id, { made: 1 }, by.id);

/** Unlocks a row without recording the operation's outcome in it. */
export const unlockRow = (tx: Tx, table: OperatedTable, id: string, by: Operation) =>
  setOperationColumns(tx, table, id, { operation_id: null }, by.id);
