/** Object lock rules, enforced for S3 and Swift alike. */
import type { Clock } from '#common';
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

/** The mode that protects the version, until its retention has certainly ended. */
export function lockInForce({ system }: ObjectInfo, clock: Clock): LockMode | undefined {
  const until = Number(system[lockUntilField] ?? 0);
  if (until * 1_000_000 <= clock.earliestUs()) return undefined;
  const mode = system[lockModeField];
  return mode === 'GOVERNANCE' || mode === 'COMPLIANCE' ? mode : undefined;
}

export function isLocked(info: ObjectInfo, clock: Clock, bypassGovernance = false): boolean {
  if (info.system[legalHoldField] === 'ON') return true;
  const mode = lockInForce(info, clock);
  return mode === 'COMPLIANCE' || (mode === 'GOVERNANCE' && !bypassGovernance);
}

export function checkUnlocked(info: ObjectInfo, clock: Clock, bypassGovernance = false): void {
  if (!isLocked(info, clock, bypassGovernance)) return;
  const message =
    'The object version is locked. Wait for its retention to end, or remove its legal hold';
  throw objectFailure('version-locked', message, {
    facts: { object: info.name, version: info.versionId },
  });
}
