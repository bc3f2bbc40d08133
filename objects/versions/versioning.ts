/** Whether a container keeps versions, as both dialects set it. */
import type { Container, Versioning } from '../containers/container-service.ts';
import type { Fields } from '../fields.ts';

export const versioningField = 'versioning';
/** A system field of a delete marker that a lifecycle rule made. */
export const byRuleField = 'by-rule';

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

/** A container's system fields with versioning turned on or suspended; `off` is only ever the beginning. */
export function withVersioning(system: Fields, state: 'enabled' | 'suspended'): Fields {
  return { ...system, [versioningField]: state };
}
