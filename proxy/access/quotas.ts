/** Account quotas, as `swift/accounts/quota-headers.ts` stores them. */
import type { Account, AccountUsage } from '#objects';

export interface Quota {
  readonly kind: 'bytes' | 'count';
  /** Lower-case; undefined for all policies together. */
  readonly policy: string | undefined;
  readonly limit: number;
}

export const quotaField = /^quota-(bytes|count)(?:-policy-(.+))?$/;

export function quotasOf({ metadata, system }: Account): readonly Quota[] {
  return [...Object.entries(metadata), ...Object.entries(system)].flatMap(([name, value]) => {
    const match = name.startsWith('quota-') && /^\d+$/.test(value) ? quotaField.exec(name) : null;
    if (match === null) return [];
    const kind = match[1] === 'count' ? 'count' : 'bytes';
    return [{ kind, policy: match[2], limit: Number(value) } as const];
  });
}

export function fitsQuota(
  { kind, policy, limit }: Quota,
  usage: AccountUsage,
  object: { readonly bytes: number; readonly policy: string },
): boolean {
  if (policy !== undefined && policy !== object.policy.toLowerCase()) return true;
  const part = policy === undefined ? usage : usage.policies.get(object.policy);
  const used = kind === 'bytes' ? (part?.bytes ?? 0) + object.bytes : (part?.objects ?? 0) + 1;
  return used <= limit;
}
