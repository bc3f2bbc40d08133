/**
 * Names that a container excludes from versioning, as in MinIO. For these names versioning is
 * suspended.
 */
import type { Container, Versioning } from '../containers/container-service.ts';
import { keepsLocks } from './version-lock.ts';
import { exclusionsField, versioningOf } from './versioning.ts';

export interface VersioningExclusions {
  /** `*` matches any text. */
  readonly prefixes: readonly string[];
  /** Excludes the names that end with a slash. */
  readonly folders: boolean;
}

type Settings = Pick<Container, 'system'>;

/**
 * Undefined under Object Lock, which an earlier release may enable without knowing the exclusions
 * field.
 */
export function exclusionsOf(container: Settings): VersioningExclusions | undefined {
  const text = container.system[exclusionsField];
  const applies = text !== undefined && versioningOf(container) === 'enabled';
  return applies && !keepsLocks(container.system) ? JSON.parse(text) : undefined;
}

export function isExcluded(container: Settings, name: string): boolean {
  const exclusions = exclusionsOf(container);
  if (exclusions === undefined) return false;
  if (exclusions.folders && name.endsWith('/')) return true;
  return exclusions.prefixes.some((prefix) => startsWithPattern(name, prefix));
}

export function versioningOfName(container: Settings, name: string): Versioning {
  return isExcluded(container, name) ? 'suspended' : versioningOf(container);
}

function startsWithPattern(name: string, pattern: string): boolean {
  let at = 0;
  return pattern.split('*').every((piece, index) => {
    const found = name.indexOf(piece, at);
    at = found + piece.length;
    return index === 0 ? found === 0 : found >= 0;
  });
}
