/** Expires and transitions current objects. */
import { inParallel } from '#common';
import { type Container, type ObjectInfo, type ObjectSummary, storageClassField } from '#objects';
import type { LifecycleRule } from '../config/lifecycle.ts';
import { standardClass } from '../storage-class.ts';
import { expire, isConcurrentChange, transition } from './actions.ts';
import { dayMsOf, hasPassed, inFlightMax, type LifecycleContext, pageMax } from './context.ts';
import type { PhasePage } from './phase-page.ts';
import { commonPrefix, dueMs, matchesObject, mayTransition } from './rule-match.ts';

export async function expireObjects(
  context: LifecycleContext,
  { container, rules, marker }: PhasePage,
): Promise<readonly string[] | undefined> {
  const acting = rules.filter(
    ({ expiration, transitions }) => expiration !== undefined || transitions.length > 0,
  );
  if (acting.length === 0) return undefined;
  const [after] = marker;
  const page = await context.objects.containers.list(container, {
    limit: pageMax,
    ...commonPrefix(acting),
    ...(after === undefined ? {} : { marker: after }),
  });
  const entries = page.entries.flatMap((entry) => (entry.name === undefined ? [] : [entry]));
  await inParallel(entries, inFlightMax, async (entry) => {
    const candidates = acting.filter((rule) => mayBeDue(context, container, { rule, entry }));
    if (candidates.length > 0) await actOn(context, container, { entry, rules: candidates });
  });
  const last = entries.at(-1)?.name;
  return page.more && last !== undefined ? [last] : undefined;
}

/** Uses only the listing. Tags are read later, for the few objects that are due. */
function mayBeDue(
  context: LifecycleContext,
  container: Container,
  { rule, entry }: { readonly rule: LifecycleRule; readonly entry: ObjectSummary },
): boolean {
  const untagged = { ...rule.filter, tags: [] };
  if (!matchesObject(untagged, { name: entry.name, size: entry.size, system: {} })) return false;
  return (
    isPastExpiration(context, rule, entry.modifiedUs) ||
    transitionOf(context, { container, rules: [rule] }, entry) !== undefined
  );
}

export function isPastExpiration(
  context: LifecycleContext,
  rule: LifecycleRule,
  modifiedUs: number,
): boolean {
  const { expiration } = rule;
  if (expiration === undefined) return false;
  return hasPassed(context, dueMs(expiration, modifiedUs / 1000, dayMsOf(context)));
}

/** The class that the latest due transition leads to, if the object is not in it. */
function transitionOf(
  context: LifecycleContext,
  { container, rules }: Pick<PhasePage, 'container' | 'rules'>,
  {
    size,
    modifiedUs,
    storageClass,
  }: Pick<ObjectSummary, 'size' | 'modifiedUs'> & { readonly storageClass?: string | undefined },
): string | undefined {
  const due = rules
    .flatMap((rule) =>
      rule.transitions.filter(({ storageClass: to }) =>
        mayTransition(container, rule, { size, to }),
      ),
    )
    .map((each) => ({
      to: each.storageClass,
      ms: dueMs(each, modifiedUs / 1000, dayMsOf(context)),
    }))
    .filter(({ ms }) => hasPassed(context, ms))
    .sort((a, b) => b.ms - a.ms);
  const to = due[0]?.to;
  return to === (storageClass ?? standardClass) ? undefined : to;
}

interface Due {
  readonly entry: ObjectSummary;
  readonly rules: readonly LifecycleRule[];
}

async function actOn(
  context: LifecycleContext,
  container: Container,
  { entry, rules }: Due,
): Promise<void> {
  const ref = { container, name: entry.name };
  const fitting = (info: ObjectInfo) => rules.filter(({ filter }) => matchesObject(filter, info));
  const isDue = (info: ObjectInfo) =>
    fitting(info).some((rule) => isPastExpiration(context, rule, info.modifiedUs));
  const classFor = (info: ObjectInfo) =>
    transitionOf(
      context,
      { container, rules: fitting(info) },
      { ...info, storageClass: info.system[storageClassField] },
    );
  const info = await context.objects.objects.head(ref).catch((error: unknown) => {
    if (!isConcurrentChange(error)) throw error;
  });
  if (info === undefined) return;
  if (isDue(info)) await expire(context, ref, (now) => !now.isDeleteMarker && isDue(now.info));
  else if (classFor(info) !== undefined) await transition(context, ref, classFor);
}
