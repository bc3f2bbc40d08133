/**
 * Enforces Object Lock. `changeVersions` checks every change of a version here before it commits,
 * whichever API, background job or region the change comes from (DESIGN.md).
 */
import { isDeepStrictEqual } from 'node:util';
import type { Clock, Failure } from '#common';
import { borrowedField } from '../blobs/blob-shares.ts';
import { withFormerWrapping } from '../encryption/object-encryption.ts';
import { objectFailure } from '../failures.ts';
import { originField } from '../import/origin.ts';
import { manifestField } from '../large-objects.ts';
import type { ObjectInfo } from '../object-service.ts';
import { stampFields } from '../regions/stamps/stamp.ts';
import { aclField } from '../rows/s3-acl.ts';
import { receiptPrefix, tagsField } from '../rows/s3-fields.ts';
import { storageClassField } from '../rows/storage-class.ts';
import {
  hasLock,
  isLocked,
  lockFields,
  lockInForce,
  lockModeField,
  lockUntilField,
} from './version-lock.ts';

/**
 * Who may override a part of a lock. Nobody overrides compliance retention.
 *
 * - `governance`: a caller who may bypass governance retention.
 * - `region`: another region. The bucket's home may have lifted a legal hold or governance
 *   retention there, and a client may have updated the version before the lock arrived.
 */
export type LockOverride = 'governance' | 'region';

export function overrideOf(options: {
  readonly bypassGovernance?: boolean;
}): LockOverride | undefined {
  return options.bypassGovernance === true ? 'governance' : undefined;
}

export interface LockCheck {
  readonly clock: Clock;
  readonly override?: LockOverride | undefined;
}

/** The system fields that may change in a locked version. No other field may change. */
const mutableFields: ReadonlySet<string> = new Set([
  ...[tagsField, aclField, storageClassField],
  // `weakensRetention` limits the changes of these fields.
  ...lockFields,
  // Bookkeeping that no client sees.
  ...[...stampFields, borrowedField, originField],
]);

/** `before` is undefined for a new version, and `after` for a deleted one. */
export function checkLock(
  before: ObjectInfo | undefined,
  after: ObjectInfo | undefined,
  check: LockCheck,
): void {
  const failure = findLockViolation(before, after, check);
  if (failure !== undefined) throw failure;
}

/** The failure that `checkLock` would throw. */
export function findLockViolation(
  before: ObjectInfo | undefined,
  after: ObjectInfo | undefined,
  { clock, override }: LockCheck,
): Failure | undefined {
  if (before !== undefined && isLocked(before, clock))
    if (breaksLock(before, after, { clock, override })) return versionLocked(before);
  if (override === 'region' || after === undefined || !isLockedManifest(after)) return undefined;
  // Earlier releases allowed locks on manifests.
  return before !== undefined && isLockedManifest(before) ? undefined : manifestNotLockable(after);
}

function breaksLock(
  before: ObjectInfo,
  after: ObjectInfo | undefined,
  { clock, override }: LockCheck,
): boolean {
  const mode = lockInForce(before, clock);
  const isBinding = mode === 'COMPLIANCE' || (mode === 'GOVERNANCE' && override === undefined);
  if (after === undefined)
    return override === 'region' ? isBinding : isLocked(before, clock, override === 'governance');
  if (isBinding && weakensRetention(before, after)) return true;
  if (override === 'region')
    return isBinding && !isDeepStrictEqual(contentOf(before), contentOf(after));
  // A version loses its expiry time when it becomes noncurrent.
  if (after.deleteAtS !== undefined && after.deleteAtS !== before.deleteAtS) return true;
  // The retirement of a data key's version rewraps the object's key.
  const system = withFormerWrapping(before.system, after.system);
  return !isDeepStrictEqual(immutablePartOf(before), immutablePartOf({ ...after, system }));
}

function weakensRetention({ system: before }: ObjectInfo, { system: after }: ObjectInfo): boolean {
  const isAsLong = Number(after[lockUntilField]) >= Number(before[lockUntilField]);
  return !isAsLong || after[lockModeField] !== before[lockModeField];
}

const contentOf = ({ kind, size, etag }: ObjectInfo) => ({ kind, size, etag });

function immutablePartOf({ deleteAtS: _, system, ...info }: ObjectInfo) {
  const fields = Object.entries(system).filter(
    ([name]) => !mutableFields.has(name) && !name.startsWith(receiptPrefix),
  );
  const { metadata, headers, checksums } = info;
  return {
    ...info,
    metadata: { ...metadata },
    headers: { ...headers },
    checksums: { ...checksums },
    system: Object.fromEntries(fields),
  };
}

/** The content of a manifest is in other objects, which its lock would not protect. */
function isLockedManifest({ kind, system }: ObjectInfo): boolean {
  return (kind === 'slo' || system[manifestField] !== undefined) && hasLock(system);
}

function versionLocked({ name, versionId }: ObjectInfo): Failure {
  const message =
    'The object version is locked. Wait for its retention to end, or remove its legal hold';
  return objectFailure('version-locked', message, { facts: { object: name, version: versionId } });
}

function manifestNotLockable({ name }: ObjectInfo): Failure {
  const message =
    'Object Lock cannot protect the segments of a Swift large object. Upload it as one object, or as an S3 multipart upload';
  return objectFailure('manifest-not-lockable', message, { facts: { object: name } });
}
