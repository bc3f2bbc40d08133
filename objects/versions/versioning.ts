/** The versioning state of a container, for both S3 and Swift. */
import type { Container, Versioning } from '../containers/container-service.ts';
import type { Fields } from '../fields.ts';

export const versioningField = 'versioning';
/** Holds `VersioningExclusions` as JSON. */
export const exclusionsField = 'versioning-exclusions';
/** The archive container of Swift's legacy versioning, percent-encoded. */
export const versionsLocationField = 'versions-location';
/** The system field of a delete marker that a lifecycle rule, or an expiry, created. */
export const byRuleField = 'by-rule';
/** On a version from a backup: until when the version may have been current, in microseconds. */
export const currentUntilField = 'current-until';

/**
 * Earlier releases write this state while they enable versioning, and a crash can leave it behind.
 * The container is unversioned, but writers reread it and check what they replace.
 */
const starting = 'starting';

export function versioningOf({ system }: Pick<Container, 'system'>): Versioning {
  const state = system[versioningField];
  return state === 'enabled' || state === 'suspended' ? state : 'off';
}

export function isStarting({ system }: Pick<Container, 'system'>): boolean {
  return system[versioningField] === starting;
}

/** Enables or suspends versioning, for all names. A container never returns to `off`. */
export function withVersioning(system: Fields, state: 'enabled' | 'suspended'): Fields {
  const { [exclusionsField]: _, ...others } = system;
  return { ...others, [versioningField]: state };
}
