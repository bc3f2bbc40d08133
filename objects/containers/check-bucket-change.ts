/**
 * The valid combinations of a bucket's settings. They are checked where the row is written, so that
 * two changes which are each valid cannot combine into settings that are not.
 */
import { objectFailure } from '../failures.ts';
import type { Fields } from '../fields.ts';
import { keepsLocks } from '../versions/version-lock.ts';
import { exclusionsField, versioningOf, versionsLocationField } from '../versions/versioning.ts';

/** The system fields of S3's replication rules, and of the target of Swift's container sync. */
export const replicationField = 's3-replication';
export const syncToField = 'sync-to';

const replicates = (system: Fields) => replicationField in system;
const isEnabled = (system: Fields) => versioningOf({ system }) === 'enabled';
const excludes = (system: Fields) => isEnabled(system) && exclusionsField in system;
const hasVersions = (system: Fields) => versioningOf({ system }) !== 'off';

/** Clients match on the first words of the second message, and of the last two messages. */
const rules = [
  {
    isBroken: (system: Fields) => keepsLocks(system) && !isEnabled(system),
    code: 'versioning-needed',
    message: 'A bucket with Object Lock needs versioning. Enable it, and do not suspend it',
  },
  {
    isBroken: (system: Fields) => replicates(system) && !isEnabled(system),
    code: 'versioning-needed',
    message:
      "Versioning must be 'Enabled' on the bucket to apply a replication configuration. Enable it, and delete the configuration before you suspend it",
  },
  {
    isBroken: (system: Fields) => keepsLocks(system) && excludes(system),
    code: 'versioning-needed',
    message: 'Object Lock needs versions of all keys. Enable versioning without exclusions',
  },
  {
    isBroken: (system: Fields) => replicates(system) && excludes(system),
    code: 'versioning-needed',
    message: 'Replication needs versions of all keys. Enable versioning without exclusions',
  },
  {
    isBroken: (system: Fields) => hasVersions(system) && versionsLocationField in system,
    code: 'versioning-unwanted',
    message:
      'Cannot enable object versioning on a container that is already using the legacy versioned writes feature. Use only one of them',
  },
  {
    isBroken: (system: Fields) => hasVersions(system) && syncToField in system,
    code: 'versioning-unwanted',
    message:
      'Cannot enable object versioning on a container configured as source of container syncing. Use only one of them',
  },
] as const;

/** Refuses only a new violation, so a bucket that an earlier release left invalid can change. */
export function checkBucketChange(name: string, before: Fields, after: Fields): void {
  const broken = rules.find(({ isBroken }) => isBroken(after) && !isBroken(before));
  if (broken === undefined) return;
  // Amazon blames the request for new replication rules, and the bucket's state for the rest.
  const code = replicates(after) && !replicates(before) ? 'replication-refused' : broken.code;
  throw objectFailure(code, broken.message, { facts: { container: name } });
}
