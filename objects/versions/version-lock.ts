/** Object lock rules, enforced for S3 and Swift alike. Pure. */
import { objectFailure } from '../failures.ts';
import type { Fields } from '../fields.ts';
import type { ObjectInfo } from '../object-service.ts';

/** Fields of a version's `system`. */
export const lockModeField = 'lock-mode';
/** Seconds since 1970. */
export const lockUntilField = 'lock-until';
export const legalHoldField = 'legal-hold';
export const lockFields: readonly string[] = [lockModeField, lockUntilField, legalHoldField];

/** A container's system field that enables object lock. Versioning then stays enabled. */
export const containerLockField = 's3-object-lock';

export function keepsLocks(system: Fields): boolean {
  return system[containerLockField] !== undefined;
}

export type LockMode = 'GOVERNANCE' | 'COMPLIANCE';

/** The mode that protects the version now. */
export function lockInForce({ system }: ObjectInfo, nowUs: number): LockMode | undefined {
  const until = Number(system[lockUntilField] ?? 0);
  if (until * 1_000_000 <= nowUs) return undefined;
  const mode = system[lockModeField];
  return mode === 'GOVERNANCE' || mode === 'COMPLIANCE' ? mode : undefined;
}

export function isLocked(info: ObjectInfo, nowUs: number, bypassGovernance = false): boolean {
  if (info.system[legalHoldField] === 'ON') return true;
  const mode = lockInForce(info, nowUs);
  return mode === 'COMPLIANCE' || (mode === 'GOVERNANCE' && !bypassGovernance);
}

export function checkUnlocked(info: ObjectInfo, nowUs: number, bypassGovernance = false): void {
  if (!isLocked(info, nowUs, bypassGovernance)) return;
  const message =
    'The object version is locked. Wait for its retention to end, or remove its legal hold';
  throw objectFailure('version-locked', message, {
    facts: { object: info.name, version: info.versionId },
  });
}
