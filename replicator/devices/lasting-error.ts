import { isFailure } from '#common';

/**
 * Whether an error of a device call needs an operator if it recurs. Left out are races with clients, and devices that are away, full or being
 * refilled, which `status` names itself.
 */
export function isLasting(error: unknown): boolean {
  if (!isFailure(error) || error.code === 'disk-error') return true;
  return ['bug', 'corrupt', 'invalid'].includes(error.kind);
}
