/** The message for an operation that did not succeed. */
import type { Operation } from '#core/operations';

export function failureMessage(operation: Operation): string {
  return operation.error?.message ?? `The operation was ${operation.state}.`;
}
