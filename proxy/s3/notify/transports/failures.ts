/** The failures of a delivery, without credentials. */

import { Failure, isFailure, messageOf, systemCodeOf } from '#common';
import type { TargetDefinition } from '../targets/definition.ts';

export const closed = () =>
  new Failure('closed', 'target-closed', 'The target was changed or closed');

/** A library's error may refer to its options, so only its words are kept. */
export function explained(error: unknown, { password, token }: TargetDefinition): Failure {
  if (isFailure(error)) return error;
  let message = [...new Set(causesOf(error))].slice(-2).join(': ') || 'The connection was closed';
  for (const secret of [password, token]) if (secret) message = message.replaceAll(secret, '***');
  return new Failure('unreachable', 'target-unreachable', message);
}

/** From the outermost to the innermost. */
function causesOf(error: unknown, depth = 0): string[] {
  if (!(error instanceof Error) || depth > 5) return [];
  const inner = error instanceof AggregateError ? error.errors.at(-1) : error.cause;
  const own = (messageOf(error) || (systemCodeOf(error) ?? '')).replace(/\.$/, '');
  return [...(own === '' ? [] : [own]), ...causesOf(inner, depth + 1)];
}
