/** How this module asks what commands ask on the control socket, and how a refusal from there becomes an answer. */
import { Failure, type FailureKind, isFailure } from '#common';

/** `server/` hands it in: the same calls, by the same names, with the same checks of what they are given. */
export type OperatorCall = (
  name: string,
  args?: Readonly<Record<string, unknown>>,
) => Promise<unknown>;

/** Kinds whose sentences are written for whoever typed the command; the others are for the log. */
const codes: Partial<Record<FailureKind, string>> = {
  invalid: 'operator-invalid',
  denied: 'operator-denied',
  missing: 'operator-missing',
  conflict: 'operator-conflict',
  busy: 'operator-busy',
};

export const asked = (
  call: OperatorCall,
  name: string,
  args?: Readonly<Record<string, unknown>>,
): Promise<unknown> => told(() => call(name, args));

/** The same for anything else that others do. */
export async function told<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    const code = isFailure(error) ? codes[error.kind] : undefined;
    if (!isFailure(error) || code === undefined) throw error;
    const facts = { detail: error.message };
    throw new Failure(error.kind, code, error.message, { facts, worded: true, cause: error });
  }
}
