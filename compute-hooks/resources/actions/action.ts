/** The definition of a server action, and the checks that precede its operation. */
import type { TSchema } from 'typebox';
import { type ApiReply, compileSchema } from '#cloud/api';
import { isFailure, unlessLate } from '#common';
import type { Request } from '../../caller.ts';
import type { ComputeCore, Tx } from '../../core.ts';
import { computeFailure, schemaInvalid } from '../../failures.ts';
import { begin, devicesState } from '../../operations.ts';
import { findServer, serverMissing } from '../../rows.ts';
import { type ServerKind, taskState, vmState } from '../../status.ts';
import type { ServerRow } from '../../tables.ts';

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

/** Rereads the server. The state of a busy one is not checked, because `begin` rejects it. */
export async function serverInState(
  transaction: Tx,
  id: string,
  action: string,
  states: readonly string[],
): Promise<ServerRow> {
  const server = await findServer(transaction, id);
  if (server === undefined) throw serverMissing(id);
  if (server.operation_id === null) refuseState(server, action, states);
  return server;
}

export interface ChangeSpec {
  /** The name in instance actions and error messages. */
  readonly action: string;
  readonly kind: ServerKind;
  readonly change: string;
  readonly states: readonly string[];
  readonly input?: object;
  also?(transaction: Tx, row: ServerRow): Promise<void>;
}

/** Starts a change, if the server is in an allowed state and has no running operation. */
export async function beginChange(
  core: ComputeCore,
  request: Request,
  row: ServerRow,
  changing: ChangeSpec,
): Promise<string> {
  const untilMs = core.clock.monotonicMs() + devicesMs;
  for (;;) {
    await afterDevices(core, row.id, untilMs);
    try {
      return await beginNow(core, request, row, changing);
    } catch (error) {
      // Another waiting request may have started its device change first.
      if (!isForDevices(error) || core.clock.monotonicMs() >= untilMs) throw error;
    }
  }
}

const isForDevices = (error: unknown) =>
  isFailure(error) && error.code === 'wrong-state' && error.facts.state === devicesState;

async function beginNow(
  core: ComputeCore,
  request: Request,
  row: ServerRow,
  changing: ChangeSpec,
): Promise<string> {
  const { action, kind, change, states, input = {} } = changing;
  return await core.changeOf(row.project_id, async (transaction) => {
    const now = await serverInState(transaction, row.id, action, states);
    const id = await begin(core, transaction, request, {
      server: now,
      kind,
      action,
      workflow: 'server.change',
      input: { serverId: row.id, change, input },
    });
    await changing.also?.(transaction, now);
    return id;
  });
}

const devicesMs = 20_000;

/** Device changes have no task state to poll. Bounded, because a swap copies a whole volume. */
async function afterDevices(core: ComputeCore, id: string, untilMs: number): Promise<void> {
  for (;;) {
    const now = await findServer(core.db, id);
    if (now === undefined || now.operation_id === null || taskState(now) !== null) return;
    const leftMs = untilMs - core.clock.monotonicMs();
    if (leftMs <= 0) return;
    await unlessLate(core.clock, leftMs, core.operations.outcome(now.operation_id));
  }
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
