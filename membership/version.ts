/** This program's version and commit, and the releases that may run beside it (decision 101). */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { Failure } from '#common/failure';
import { findCommit } from './commit.ts';

const root = join(import.meta.dirname, '..');

export const version = (
  JSON.parse(fs.readFileSync(join(root, 'package.json'), 'utf8')) as { version: string }
).version;

/** Read at the start, because an upgrade replaces the files of a running process. */
export const commit: string | null = findCommit(root)?.slice(0, 8) ?? null;

/** As people see it: `0.5.0 (1a2b3c4d)`. */
export const versionText = commit === null ? version : `${version} (${commit})`;

/** Releases 0.1 to 0.3 all report this version, or none. */
const unnumbered = '0.1.0';

/** Every upload compares releases, and `localeCompare` would build a collator for each. */
let collator: Intl.Collator | undefined;

export function isOlder(one: string, other: string): boolean {
  if (one === other) return false;
  collator ??= new Intl.Collator('en', { numeric: true });
  return collator.compare(one, other) < 0;
}

/** A rolling upgrade spans one release: the same major version, and minor versions one apart. */
export function worksWith(one: string, other: string): boolean {
  const [major, minor] = one.split('.').map(Number);
  const [otherMajor, otherMinor] = other.split('.').map(Number);
  if (minor === undefined || otherMinor === undefined) return false;
  return major === otherMajor && Math.abs(minor - otherMinor) <= 1;
}

export const acceptsVersion = (reported: string): boolean => worksWith(version, reported);

/** For the region link, which is below this module. */
export const ownRelease = { version, accepts: acceptsVersion };

/** The refusal of a machine whose release cannot run beside this release; otherwise undefined. */
export function releaseMismatch(machine: string, theirs = unnumbered): Failure | undefined {
  if (acceptsVersion(theirs)) return undefined;
  const named = theirs === unnumbered ? '0.3 or earlier' : theirs;
  const message = `${machine} runs release ${named}, which cannot run beside ${version}: a rolling upgrade spans one release. Stop all machines, install the newer release on each, and start them again`;
  return new Failure('denied', 'other-version', message);
}
