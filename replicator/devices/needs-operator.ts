import { isFailure } from '#common';

/**
 * Whether a device error needs an operator if it recurs. This excludes races with clients, and
 * unreachable, full or refilling devices, which `status` reports separately.
 */
export function needsOperator(error: unknown): boolean {
  if (!isFailure(error) || error.code === 'disk-error') return true;
  return ['bug', 'corrupt', 'invalid'].includes(error.kind);
}
