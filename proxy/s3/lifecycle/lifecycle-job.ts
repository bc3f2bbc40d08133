/** Applies lifecycle rules to each bucket: current objects, noncurrent versions, then uploads. */

import { Gate, isFailure } from '#common';
import {
  type Container,
  indexedContainers,
  isAtHome,
  isImporting,
  isLifecycleHeld,
  type Marker,
  type RecurringWalker,
  regionsOf,
  walkBuckets,
} from '#objects';
import { documentOf } from '../config/bucket-document.ts';
import { lifecycleDocument } from '../config/lifecycle.ts';
import { hasSameRules, mayBeOfOtherRegion } from './actions.ts';
import { inFlightMax, type LifecycleContext, type LifecycleParts, pageMax } from './context.ts';
import { expireObjects } from './expire-objects.ts';
import { expireUploads } from './expire-uploads.ts';
import { expireVersions } from './expire-versions.ts';
import type { PhasePage } from './phase-page.ts';

const duty = 'lifecycle';
const transitionsInFlightMax = 4;
const startMs = 30_000;
const startPollMs = 1_000;

/** A bucket's marker is one of these names, followed by the marker of that phase's listing. */
const phases = [
  { name: 'objects', run: expireObjects },
  { name: 'versions', run: expireVersions },
  { name: 'uploads', run: expireUploads },
];

export function lifecycleWork(parts: LifecycleParts): RecurringWalker {
  const { workIndex, containers } = parts.objects;
  const { lifecycleRestS, lifecycleDayS } = parts.settings;
  const transitions = new Gate({
    name: 'lifecycle transitions',
    inFlightMax: transitionsInFlightMax,
    waitingMax: inFlightMax,
  });
  const startingUntilMs = parts.clock.monotonicMs() + startMs;
  return walkBuckets(parts, {
    name: 'lifecycle',
    // Shortened days are for testing rules, so the pause between rounds shrinks too.
    everyMs: 1000 * Math.min(lifecycleRestS, Math.max(1, lifecycleDayS / 2)),
    buckets: (after) => indexedContainers(workIndex, duty, after),
    onMissing: (bucket) => workIndex.drop(duty, bucket),
    visitPage: ({ container, skipped }, marker) =>
      visitPage({ ...parts, skipped, transitions, startingUntilMs }, container, marker),
    estimate: {
      buckets: () => workIndex.count(duty),
      pages: async (container) => {
        const { objects, versions } = await containers.usage(container);
        // A listing of versions shows the current objects again.
        return (versions === undefined ? objects : 2 * objects + versions) / pageMax;
      },
    },
  });
}

async function visitPage(
  context: LifecycleContext,
  container: Container,
  position: Marker,
): Promise<Marker | undefined> {
  const rules = documentOf(lifecycleDocument, container)?.filter(({ enabled }) => enabled);
  if (rules === undefined) await context.objects.workIndex.drop(duty, container);
  // An import has not copied all its versions yet.
  if (rules === undefined || isImporting(container)) return undefined;
  if (await isLifecycleHeld(context.objects.records, container)) return undefined;
  const verdict = await checkRules(context, { container, rules });
  if (verdict !== 'apply') return verdict === 'retry' ? position : undefined;
  const [first = 'objects', ...within] = position;
  for (const { name, run } of phases.slice(phases.findIndex(({ name }) => name === first))) {
    if (name !== 'uploads' && !isAtHome(container)) continue;
    const marker = name === first ? within : [];
    const more = await run(context, { container, rules, marker }).catch((error: unknown) => {
      // The other phases may still be readable, and the next round starts from the beginning.
      if (!isFailure(error, 'corrupt')) throw error;
      context.skipped(container.name, error);
      return undefined;
    });
    if (more !== undefined) return [name, ...more];
  }
  return undefined;
}

/** The rules of an asynchronous bucket may have been changed in another region. */
async function checkRules(
  { objects, clock, skipped, startingUntilMs }: LifecycleContext,
  { container, rules }: Pick<PhasePage, 'container' | 'rules'>,
): Promise<'apply' | 'retry' | 'skip'> {
  if (regionsOf(container) === undefined) return 'apply';
  const hasWork = rules.some(({ abortDays }) => isAtHome(container) || abortDays !== undefined);
  if (!hasWork) return 'skip';
  const isStarting = clock.monotonicMs() < startingUntilMs;
  try {
    // An API node without a link leaves the bucket to the members.
    const current = await objects.regions.joined?.currentSettings(container);
    if (current !== undefined) return hasSameRules(container, current) ? 'apply' : 'retry';
  } catch (error) {
    if (!mayBeOfOtherRegion(container, error)) throw error;
    if (!isStarting) skipped(container.name, error);
  }
  if (!isStarting) return 'skip';
  await clock.sleep(startPollMs);
  return 'retry';
}
