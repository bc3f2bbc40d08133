/**
 * Which member should be the next controller. Pure, so that all members name the same successor.
 */
import { isOlder } from '../../version.ts';
import { brokenLinksOf, findMember, type Verdict } from './verdict.ts';

export interface SuccessionFacts {
  /** The present or last controller. */
  readonly controller: string;
  /** The member in maintenance, or the one that a rolling upgrade restarts. */
  readonly outOfService?: string | undefined;
}

/**
 * The fit members, best first: those that stay, then those of the newest release, and then those
 * with the fewest broken links. Among equals the one after the controller comes first, so that
 * repeated failures try every member.
 */
export function rankSuccessors(verdict: Verdict, facts: SuccessionFacts): string[] {
  const after = verdict.members.findIndex(({ name }) => name === facts.controller) + 1;
  return [...verdict.members.slice(after), ...verdict.members.slice(0, after)]
    .filter(({ state }) => state === 'fit')
    .map(({ name, isLeaving, version }) => ({
      name,
      departs: Number(isLeaving || name === facts.outOfService),
      behind: verdict.members.filter((other) => isOlder(version, other.version)).length,
      brokenLinks: brokenLinksOf(verdict, name).length,
    }))
    .sort(
      (one, other) =>
        one.departs - other.departs ||
        one.behind - other.behind ||
        one.brokenLinks - other.brokenLinks,
    )
    .map(({ name }) => name);
}

/**
 * Invariant: a controller never hands over to an older release, because it may have migrated the
 * database beyond what that release can open.
 */
export function runsOlderRelease(verdict: Verdict, member: string, controller: string): boolean {
  const versionOf = (name: string) => findMember(verdict, name)?.version ?? '';
  return isOlder(versionOf(member), versionOf(controller));
}
