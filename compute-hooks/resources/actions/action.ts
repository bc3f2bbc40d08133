/** The definition of a server action, and the checks that precede its operation. */
import type { TSchema } from 'typebox';
import { type ApiReply, compileSchema } from '#core/api';
import type { Request } from '../../caller.ts';
import type { ComputeCore, Tx } from '../../core.ts';
import { computeFailure, schemaInvalid } from '../../failures.ts';
import { begin, busy } from '../../operations.ts';
import { findServer, serverMissing } from '../../rows.ts';
import { inTurn } from '../../server-queue.ts';
import { type ServerKind, vmState } from '../../status.ts';
import type { ServerRow } from '../../tables.ts';
import { refuseLocked } from '../servers/servers.ts';

export interface Action {
  readonly policy: string;
  /** Before this version the action has no argument, and Nova ignores any value in its place. */
  readonly argumentFrom?: number;
  readonly from?: number;
  readonly until?: number;
  readonly whileLocked?: boolean;
  check?(argument: unknown): void;
  // The argument was checked by `check`.
  // biome-ignore lint/suspicious/noExplicitAny: each action knows the shape that its own schema has checked
  run(core: ComputeCore, request: Request, row: ServerRow, argument: any): Promise<ApiReply>;
}

export function lazyValidator(schema: TSchema): (argument: unknown) => void {
  let check: ReturnType<typeof compileSchema> | undefined;
  return (argument) => {
    check ??= compileSchema(schema);
    const problem = check(argument ?? null);
    if (problem !== undefined) throw schemaInvalid(problem);
  };
}

export function refuseState(row: ServerRow, action: string, states: readonly string[]): void {
  const state = vmState(row);
  if (states.includes(state)) return;
  throw computeFailure('wrong-state', { action, id: row.id, what: 'vm_state', state });
}

/** Rereads the server, which must be idle and in one of these states. */
export async function serverInState(
  transaction: Tx,
  id: string,
  action: string,
  states: readonly string[],
): Promise<ServerRow> {
  const server = await findServer(transaction, id);
  if (server === undefined) throw serverMissing(id);
  if (server.operation_id !== null) throw busy(server, action);
  refuseState(server, action, states);
  return server;
}

export interface ChangeSpec {
  /** The name in instance actions and error messages. */
  readonly action: string;
  readonly kind: ServerKind;
  readonly change: string;
  readonly states: readonly string[];
  readonly input?: object;
}

/**
 * Runs `work` in the request's turn, in a transaction that has found the server idle, unlocked and
 * in an allowed state. `work` must decide by the row that it is given: the caller's may be stale.
 */
export function withIdleServer<T>(
  core: ComputeCore,
  request: Request,
  { id, project_id }: ServerRow,
  { action, states }: Pick<ChangeSpec, 'action' | 'states'>,
  work: (transaction: Tx, server: ServerRow) => Promise<T>,
): Promise<T> {
  return inTurn(core, id, () =>
    core.changeOf(project_id, async (transaction) => {
      const server = await serverInState(transaction, id, action, states);
      refuseLocked(request, server);
      return await work(transaction, server);
    }),
  );
}

/** Starts the operation of a change, within `withIdleServer`. Returns its ID. */
export function startChange(
  core: ComputeCore,
  transaction: Tx,
  request: Request,
  server: ServerRow,
  { action, kind, change, input = {} }: ChangeSpec,
): Promise<string> {
  return begin(core, transaction, request, {
    server,
    kind,
    action,
    workflow: 'server.change',
    input: { serverId: server.id, change, input },
  });
}

/** Starts a change that depends on nothing but the server's state. */
export function beginChange(
  core: ComputeCore,
  request: Request,
  row: ServerRow,
  changing: ChangeSpec,
): Promise<string> {
  return withIdleServer(core, request, row, changing, (transaction, server) =>
    startChange(core, transaction, request, server, changing),
  );
}

export const accepted: ApiReply = { status: 202 };

/** An action without an argument, which only starts a change. */
export const changeAction = (policy: string, spec: ChangeSpec, status = 202): Action => ({
  policy: `os_compute_api:${policy}`,
  run: async (core, request, row) => {
    await beginChange(core, request, row, spec);
    return { status };
  },
});
