/**
 * Removes this region's copy of a bucket, once the others are shown to have everything:
 *
 * 1. The home marks the copy as leaving, which stops its writers.
 * 2. `drain` compares the copy with every copy that stays, has each of those read its data, and
 *    stores their regions' epochs.
 * 3. The home takes the copy off the list, and records that it has ended.
 * 4. `erase` deletes its rows, for as long as step 2 is still true of a copy.
 */
import { inParallel, pollUntil } from '#common';
import { type Container, containerNameOf } from '#objects';
import {
  copyOf,
  deferredFailure,
  discardReplaced,
  discardVersion,
  getRegions,
  objectRef,
  objectTable,
  peersOf,
  toVersionRow,
  versionTable,
} from '#objects/for-replicator';
import type { BucketSite } from './bucket-calls.ts';
import { detach, endCopy } from './bucket-copies.ts';
import { throughUsOf } from './bucket-lag.ts';
import {
  bucketRef,
  callHome,
  changeRegions,
  epochOf,
  homeOf,
  waitForStaleWriters,
} from './bucket-settings.ts';
import type { Comparisons } from './comparison/comparisons.ts';
import { findEnd, recordEnd } from './rollback/ended-copies.ts';
import type { Shipper } from './shipping/shipper.ts';

export interface UpkeepParts {
  readonly site: BucketSite;
  readonly shipper: Shipper;
  readonly comparisons: Comparisons;
}

export interface Upkeep extends UpkeepParts {
  readonly signal: AbortSignal;
}

const catchUpPolls = 60;
const inFlightMax = 32;
const pageRows = 1_000;

/**
 * Also runs for a copy that stays, after the home has moved: that copy is compared with the new
 * home only.
 */
export async function drain(
  { site, comparisons, signal }: Upkeep,
  container: Container,
): Promise<void> {
  const { clock } = site.context;
  const regions = getRegions(container);
  const isLeaving = copyOf(regions, regions.self)?.isLeaving === true;
  const staying = isLeaving
    ? peersOf(regions).filter((copy) => !copy.isLeaving)
    : [homeOf(regions)];
  if (site.link.isStale()) throw deferredFailure('This region is being refilled');
  const epochs = () => staying.map((copy) => [copy.regionId, epochOf(site, copy)]);
  const before = epochs();
  await waitForStaleWriters(site, container);
  const sinceUs = clock.latestUs();
  const polling = { clock, signal, everyMs: site.pollMs, limitMs: catchUpPolls * site.pollMs };
  const hasCaughtUp = async () => {
    const progress = await site.replication.progress();
    return staying.every((to) => throughUsOf(progress, container, to) > sinceUs);
  };
  if (!(await pollUntil(polling, hasCaughtUp))) throw deferredFailure('A copy has not caught up');
  for (const to of staying)
    await comparisons.repair({ container, to }, { signal, readsData: isLeaving });
  if (String(epochs()) !== String(before)) throw deferredFailure('A region was rolled back');
  if (isLeaving)
    await changeRegions(site, container, ({ term }) => ({
      isDrained: term === regions.term,
      drainedTo: Object.fromEntries(before),
    }));
  await callHome(site, container, false).drained(bucketRef(container), isLeaving);
}

/** No deletion is recorded, and none is shipped. */
export async function erase({ site, signal }: Upkeep, container: Container): Promise<void> {
  const { context } = site;
  const { uid, self, policy } = getRegions(container);
  await recordEnd(context, { uid, tag: self, policy });
  await waitForStaleWriters(site, container);
  for (const table of [versionTable, objectTable])
    for (let marker: string | undefined = ''; marker !== undefined;) {
      signal.throwIfAborted();
      if (!(await isHeldElsewhere(site, container))) return await keepRest(site, container);
      const request = { table, partition: container.id, marker, limit: pageRows };
      const page = await context.tables.list(request);
      const keys: readonly string[] = page.entries.flatMap(({ row }) => row?.sort ?? []);
      await inParallel(keys, inFlightMax, async (sort) => {
        const ref = { ...objectRef(container, sort), table };
        const { previous } = await context.tables.update(ref, () => 'delete');
        if (table === objectTable)
          discardReplaced(context, { container, name: sort }, { previous });
        else if (previous !== undefined) {
          const version = toVersionRow(previous);
          discardVersion(context, { container, name: version.info.name }, version);
        }
      });
      marker = page.more ? keys.at(-1) : undefined;
    }
  await site.containers.delete(container.account, container.name);
  await endCopy(site, container);
}

/** A region that was rolled back since still counts if its snapshot has the end of this copy. */
async function isHeldElsewhere({ link }: BucketSite, container: Container): Promise<boolean> {
  const { drainedTo, self, copies } = getRegions(container);
  const holders = link.peers().filter(({ id }) => copies.some(({ regionId }) => regionId === id));
  const reachable = holders.filter(({ name }) => link.isReachable(name));
  // Release 0.3 stored no epochs, and knew of no rollback.
  if (reachable.some(({ id, epoch }) => epoch === (drainedTo === undefined ? '' : drainedTo[id])))
    return true;
  for (const { name } of reachable) {
    const report = await link.call(name, true).report(bucketRef(container));
    if (findEnd(report.ended, self) !== undefined) return true;
  }
  if (reachable.length === holders.length) return false;
  throw deferredFailure('The remaining copies are unreachable');
}

async function keepRest(site: BucketSite, container: Container): Promise<void> {
  site.context.log.warn(
    containerNameOf(container),
    'the other copies of a bucket were lost or rolled back; what is not erased yet is kept',
  );
  await detach(site, container);
}
