/** Expires and transitions noncurrent versions, and removes expired delete markers. */

import { inParallel } from '#common';
import {
  type Container,
  type DeletionCandidate,
  storageClassField,
  type VersionSummary,
  versioningOf,
} from '#objects';
import type { LifecycleRule } from '../config/lifecycle.ts';
import { standardClass } from '../storage-class.ts';
import { expire, transition } from './actions.ts';
import { dayMsOf, hasPassed, inFlightMax, type LifecycleContext, pageMax } from './context.ts';
import { isPastExpiration } from './expire-objects.ts';
import type { PhasePage } from './phase-page.ts';
import { commonPrefix, dueMs, matchesObject, mayTransition } from './rule-match.ts';

/** State across pages: the key, the time of its last listed version, and its noncurrent count. */
interface Run {
  readonly name: string;
  /** When the next newer version was created, which made this version noncurrent. */
  readonly supersededUs: number;
  readonly older: number;
}

export async function expireVersions(
  context: LifecycleContext,
  { container, rules, marker }: PhasePage,
): Promise<readonly string[] | undefined> {
  const acting = rules.filter(
    (rule) =>
      rule.noncurrentDays !== undefined ||
      rule.expiredMarkers ||
      rule.expiration !== undefined ||
      rule.noncurrentTransitions.length > 0,
  );
  if (acting.length === 0 || versioningOf(container) === 'off') return undefined;
  const [name, position, supersededUs = '0', older = '0'] = marker;
  let run: Run | undefined =
    name === undefined
      ? undefined
      : { name, supersededUs: Number(supersededUs), older: Number(older) };
  const page = await context.objects.containers.listVersions(container, {
    limit: pageMax,
    ...commonPrefix(acting),
    ...(name === undefined ? {} : { nameMarker: name }),
    ...(position === undefined ? {} : { versionMarker: position }),
  });
  const versions = page.entries.flatMap((entry) => (entry.prefix === undefined ? [entry] : []));
  const visits: Visit[] = [];
  for (const [at, entry] of versions.entries()) {
    const isLast = versions[at + 1]?.name !== entry.name;
    const { name, modifiedUs, isLatest } = entry;
    const before = run?.name === name ? run : { name, supersededUs: modifiedUs, older: 0 };
    visits.push({ entry, rules: acting, before, isLast });
    run = { name, supersededUs: modifiedUs, older: isLatest ? 0 : before.older + 1 };
  }
  // A deletion reads the next newer version. Oldest first, no tombstones lie in between.
  const byName = Map.groupBy(visits.reverse(), ({ entry }) => entry.name);
  await inParallel([...byName.values()], inFlightMax, async (ofName) => {
    for (const one of ofName) await visit(context, container, one);
  });
  const last = versions.at(-1);
  if (!page.more || last === undefined || run === undefined) return undefined;
  return [last.name, last.position, String(run.supersededUs), String(run.older)];
}

interface Visit {
  readonly entry: VersionSummary;
  readonly rules: readonly LifecycleRule[];
  /** The versions of the name that were listed before this version. */
  readonly before: Run;
  /**
   * No older version of the name follows on this page. The deletion checks the remaining versions.
   */
  readonly isLast: boolean;
}

async function visit(
  context: LifecycleContext,
  container: Container,
  { entry, rules, before, isLast }: Visit,
): Promise<void> {
  const { name, versionId, modifiedUs, isLatest, isDeleteMarker } = entry;
  const candidate = { container, name, versionId };
  // A listing has no tags.
  const fitting = rules.filter(({ filter }) =>
    matchesObject({ ...filter, tags: [] }, { name, size: entry.size, system: {} }),
  );
  const isJustified = (now: DeletionCandidate) =>
    rules.some((rule) => isExpired(context, rule, now));
  if (isLatest) {
    if (isDeleteMarker && isLast && fitting.some((rule) => endsMarker(context, rule, modifiedUs)))
      await expire(context, candidate, isJustified);
    return;
  }
  const age = { sinceMs: before.supersededUs / 1000, newer: before.older };
  const newerMax = Math.max(0, ...rules.map((rule) => rule.newerNoncurrent ?? 0));
  const isDeleted =
    fitting.some((rule) => isDue(context, rule, age)) &&
    (await expire(context, candidate, isJustified, newerMax));
  const listed = { container, rules: fitting, ...age };
  if (!isDeleted && !isDeleteMarker && classOf(context, listed, entry) !== undefined)
    await transition(context, candidate, (info) => {
      // The id `null` may belong to a newer version by now.
      if (info.modifiedUs !== modifiedUs) return undefined;
      const tagged = rules.filter(({ filter }) => matchesObject(filter, info));
      const storageClass = info.system[storageClassField];
      return classOf(context, { ...listed, rules: tagged }, { size: info.size, storageClass });
    });
}

function isExpired(
  context: LifecycleContext,
  rule: LifecycleRule,
  now: DeletionCandidate,
): boolean {
  const { info, noncurrentSinceUs, newerNoncurrent: newer } = now;
  if (!matchesObject(rule.filter, info)) return false;
  if (now.isLatest) return now.isExpiredMarker && endsMarker(context, rule, info.modifiedUs);
  return (
    noncurrentSinceUs !== undefined &&
    isDue(context, rule, { sinceMs: noncurrentSinceUs / 1000, newer })
  );
}

function endsMarker(context: LifecycleContext, rule: LifecycleRule, modifiedUs: number): boolean {
  if (rule.filter.tags.length > 0) return false;
  return rule.expiredMarkers || isPastExpiration(context, rule, modifiedUs);
}

function isDue(
  context: LifecycleContext,
  { noncurrentDays, newerNoncurrent = 0 }: LifecycleRule,
  { sinceMs, newer }: { readonly sinceMs: number; readonly newer: number },
): boolean {
  if (noncurrentDays === undefined || newer < newerNoncurrent) return false;
  return hasPassed(context, dueMs({ days: noncurrentDays }, sinceMs, dayMsOf(context)));
}

interface Noncurrent extends Pick<PhasePage, 'container' | 'rules'> {
  readonly sinceMs: number;
  readonly newer: number;
}

/** The class that the latest due transition leads to, if the version is not in it. */
function classOf(
  context: LifecycleContext,
  { container, rules, sinceMs, newer }: Noncurrent,
  {
    size,
    storageClass = standardClass,
  }: { readonly size: number; readonly storageClass?: string | undefined },
): string | undefined {
  const due = rules
    .flatMap((rule) =>
      rule.noncurrentTransitions.filter(
        (each) =>
          newer >= (each.newer ?? 0) &&
          mayTransition(container, rule, { size, to: each.storageClass }),
      ),
    )
    .map(({ days, storageClass: to }) => ({ to, ms: dueMs({ days }, sinceMs, dayMsOf(context)) }))
    .filter(({ ms }) => hasPassed(context, ms))
    .sort((a, b) => b.ms - a.ms);
  const to = due[0]?.to;
  return to === storageClass ? undefined : to;
}
