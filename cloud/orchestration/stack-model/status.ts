/** Derives a stack's status from the action and progress of its newest revision. */
import type { StackRow } from '../tables.ts';

export type StackStatus = 'IN_PROGRESS' | 'COMPLETE' | 'FAILED';

type StatusColumns = Pick<StackRow, 'wanted' | 'settled' | 'failure' | 'action' | 'cause'>;

export function statusOf({ wanted, settled, failure }: StatusColumns): StackStatus {
  if (failure !== null) return 'FAILED';
  return wanted === settled ? 'COMPLETE' : 'IN_PROGRESS';
}

export function reasonOf(stack: StatusColumns): string {
  if (stack.failure !== null) return stack.failure;
  const cause = stack.cause === null ? '' : ` (${stack.cause})`;
  return statusOf(stack) === 'COMPLETE'
    ? `Stack ${stack.action} completed successfully${cause}`
    : `Stack ${stack.action} started${cause}`;
}

export const isAtRest = (stack: StatusColumns): boolean => statusOf(stack) !== 'IN_PROGRESS';
