/** Operator calls, as commands make them on the control socket, and their errors over HTTP. */
import { Failure, type FailureKind, isFailure } from '#common';
import type { CallName, CallResult, CommandArguments } from '../calls/call-table.ts';

/** Supplied by `server/`, with the same names and validation as on the control socket. */
export type OperatorCall = <Name extends CallName>(
  name: Name,
  args?: CommandArguments<Name>,
) => Promise<CallResult<Name>>;

/** The messages of these kinds are meant for the operator; other messages only go to the log. */
const codes: Partial<Record<FailureKind, string>> = {
  invalid: 'operator-invalid',
  denied: 'operator-denied',
  missing: 'operator-missing',
  conflict: 'operator-conflict',
  busy: 'operator-busy',
};

export async function withOperatorErrors<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    const code = isFailure(error) ? codes[error.kind] : undefined;
    if (!isFailure(error) || code === undefined) throw error;
    const facts = { detail: error.message };
    throw new Failure(error.kind, code, error.message, { facts, worded: true, cause: error });
  }
}
