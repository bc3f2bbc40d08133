/** Starts and ends server operations, which lock and unlock the row in their own transactions. */

import type { ExpressionBuilder } from 'kysely';
import type { Failure, FailureKind } from '#common';
import type { Operation } from '#core/operations';
import { insertRows, updateRows } from '#core/state';
import { type ComputeCaller, callerOf, type Request } from './caller.ts';
import type { ComputeCore, Tx } from './core.ts';
import type { Capability } from './drivers/capabilities.ts';
import { type ComputeCode, computeFailure, conflicting } from './failures.ts';
import { requireCapability } from './hosts/driver-choice.ts';
import { findServer, serverMissing } from './rows.ts';
import { changeServers, updateServers } from './server-rows.ts';
import { type ServerKind, taskState } from './status.ts';
import type { ComputeTables, ServerRow } from './tables.ts';

export interface OperationSpec {
  readonly server: Pick<ServerRow, 'id' | 'project_id' | 'host' | 'driver'>;
  readonly kind: ServerKind;
  readonly action: string;
  readonly workflow: string;
  readonly input: object;
  readonly takesOver?: boolean;
}

export interface Initiator {
  readonly caller: Pick<ComputeCaller, 'userId' | 'projectId'> | undefined;
  readonly requestId: string;
}

/** Migrations are checked earlier, when their destination is chosen. */
const neededCapabilities: Partial<Record<ServerKind, Capability>> = {
  'server.pause': 'pause',
  'server.suspend': 'suspend',
  'server.shelve': 'move',
  'server.image': 'snapshot',
  'server.backup': 'snapshot',
  'server.rescue': 'rescue',
  'server.attach-volume': 'attachVolume',
  'server.swap-volume': 'swapVolume',
  'server.attach-port': 'attachInterface',
  'server.detach-port': 'attachInterface',
};

/** Fails if another operation is running on the server, or its driver lacks the capability. */
export async function begin(
  core: ComputeCore,
  transaction: Tx,
  request: Initiator,
  beginning: OperationSpec,
): Promise<string> {
  const { server, kind } = beginning;
  const needed = neededCapabilities[kind];
  if (needed !== undefined) await requireCapability(transaction, server, needed);
  const { userId } = callerOf(request);
  const operation = await core.operations.start(
    {
      workflow: beginning.workflow,
      input: beginning.input,
      projectId: server.project_id,
      userId,
      requestId: request.requestId,
      resource: { type: 'server', id: server.id },
    },
    transaction,
  );
  await take(transaction, beginning, operation.id);
  await insertRows(transaction, 'compute_action', {
    id: operation.id,
    server_id: server.id,
    request_id: request.requestId,
    action: beginning.action,
    project_id: callerOf(request).projectId ?? server.project_id,
    user_id: userId,
    host: server.host,
    message: null,
    detail: kind,
    started_at_us: core.clock.latestUs(),
    ended_at_us: null,
  });
  return operation.id;
}

/** The state named in errors during an attach or detach, which has no visible task state. */
export const devicesState = 'updating';

async function take(transaction: Tx, beginning: OperationSpec, operationId: string): Promise<void> {
  const { id } = beginning.server;
  const taken = await updateServers(
    transaction,
    (row) => [
      row('id', '=', id),
      row('deleted_at_us', 'is', null),
      ...(beginning.takesOver === true ? [] : [row('operation_id', 'is', null)]),
    ],
    {
      operation_id: operationId,
      operation_kind: beginning.kind,
      failure: null,
      failed_at_us: null,
    },
  );
  if (taken === 1) return;
  const row = await findServer(transaction, id);
  if (row === undefined) throw serverMissing(id);
  throw busy(row, beginning.action);
}

/** The refusal of an action while another operation holds the server. */
export function busy(row: ServerRow, action: string): Failure {
  const state = taskState(row) ?? devicesState;
  return computeFailure('wrong-state', { action, id: row.id, what: 'task_state', state });
}

/** Waits for an operation whose result the response reports, and fails if the operation did. */
export async function awaitSuccess(core: ComputeCore, id: string, what: string): Promise<void> {
  const { state, error } = await core.operations.outcome(id);
  if (state === 'succeeded') return;
  if (error === undefined)
    throw conflicting(`${what} was cancelled. Check that the server still exists, and retry.`);
  const code = error.code === 'port-in-use' ? 'refused-conflict' : codeOfKind[error.kind];
  throw computeFailure(code, { why: `${what} failed: ${error.message}` });
}

const codeOfKind: Readonly<Record<FailureKind, ComputeCode>> = {
  invalid: 'refused',
  denied: 'refused',
  missing: 'refused',
  conflict: 'refused',
  busy: 'change-unavailable',
  unreachable: 'change-unavailable',
  closed: 'change-unavailable',
  corrupt: 'change-failed',
  bug: 'change-failed',
};

/** Records an instance action that completes within the request. */
export async function record(
  core: ComputeCore,
  transaction: Tx,
  request: Request,
  server: ServerRow,
  action: string,
): Promise<void> {
  const now = core.clock.latestUs();
  await insertRows(transaction, 'compute_action', {
    id: core.newId(),
    server_id: server.id,
    request_id: request.requestId,
    action,
    project_id: callerOf(request).projectId ?? server.project_id,
    user_id: callerOf(request).userId,
    host: server.host,
    message: null,
    detail: null,
    started_at_us: now,
    ended_at_us: now,
  });
}

export const failureOf = (operation: Operation): string | null =>
  operation.state === 'succeeded'
    ? null
    : (operation.error?.message ?? `The operation was ${operation.state}.`);

/** Unlocks the server at the end of its operation, and stores any failure as its fault. */
export async function finish(
  core: ComputeCore,
  transaction: Tx,
  serverId: string,
  operation: Operation,
  change: Partial<ServerRow> = {},
): Promise<void> {
  const failure = failureOf(operation);
  const now = core.clock.latestUs();
  await changeServers(core, transaction, atWork(serverId, operation), {
    operation_id: null,
    failure,
    failed_at_us: failure === null ? null : now,
    updated_at_us: now,
    ...change,
  });
  const changes = { ended_at_us: now, message: failure === null ? null : 'Error' };
  await updateRows(transaction, 'compute_action', { id: operation.id }, changes);
}

/** Updates the server only if this operation has not been preempted. */
export async function change(
  core: ComputeCore,
  transaction: Tx,
  serverId: string,
  operation: Operation,
  values: Partial<ServerRow>,
): Promise<void> {
  await changeServers(core, transaction, atWork(serverId, operation), values);
}

const atWork =
  (id: string, { id: operation_id }: Operation) =>
  (row: ExpressionBuilder<ComputeTables, 'compute_server'>) =>
    row.and({ id, operation_id });
