/**
 * Purges deletion records, a page at a time.
 *
 * 1. Choose records that are an hour older than the lag to and from every peer.
 * 2. Have every peer confirm each, under the same list of copies.
 * 3. Raise the bucket's floor to their times. New writes are stamped above it, and an offer below
 *    it is checked with its sender. With it, store how far each peer's writes have arrived
 *    (`../rollback/purged-deletions.ts`).
 * 4. Once all API nodes know the floor, delete the records that have not changed.
 */

import { inParallel } from '#common';
import type { Container } from '#objects';
import {
  compareStamps,
  decodeDeletion,
  deferredFailure,
  deletionsOf,
  getRegions,
  NameVersions,
  peersOf,
  stampOf,
} from '#objects/for-replicator';
import type { StoredRow } from '#quorum';
import { sameVersion } from '#wire';
import type { BucketSite } from '../bucket-calls.ts';
import { throughUsOf } from '../bucket-lag.ts';
import { bucketRef, changeRegions, waitForStaleWriters } from '../bucket-settings.ts';
import { offersMax } from './offer-batches.ts';
import { offerOf } from './shipper.ts';

export const purgeAfterMs = 3_600_000;
const pageRows = 4_000;
const inFlightMax = 16;

/** Returns where the next page begins. */
export async function purgeDeletions(
  site: BucketSite,
  container: Container,
  marker: string,
): Promise<string | undefined> {
  const { tables, clock } = site.context;
  const regions = getRegions(container);
  const [{ link }, peers] = [site, peersOf(regions)];
  // This is not postponed to the next hour: a restored copy needs its floor before a peer is
  // restored too.
  if (link.isStale() || !peers.every(({ region }) => link.isReachable(region)))
    throw deferredFailure('A region is unreachable or is being refilled');
  const progress = await site.replication.progress();
  const shipped = peers.map((peer) => throughUsOf(progress, container, peer));
  const reports = await Promise.all(
    peers.map(({ region }) => link.call(region, true).report(bucketRef(container))),
  );
  const lagUs = Math.max(0, ...reports.map((report) => report.lagUs ?? 0));
  const beforeUs = Math.min(clock.earliestUs() - lagUs, ...shipped) - purgeAfterMs * 1000;
  const page = await tables.list({ ...deletionsOf(regions), marker, limit: pageRows });
  const rows = page.entries.flatMap(({ row }) => row ?? []);
  const timeOf = (row: StoredRow) => decodeDeletion(row).stamp.timeUs;
  const due = rows.filter((row) => Math.max(row.version.timeUs, timeOf(row)) < beforeUs);
  const confirmed: StoredRow[] = [];
  for (let at = 0; at < due.length; at += offersMax)
    confirmed.push(...(await confirm(site, container, due.slice(at, at + offersMax))));
  // A copy that was added or refilled never had the records that its peers had purged by then.
  const floors = container.createdUs < beforeUs ? reports.map((one) => one?.floorUs ?? 0) : [];
  const leastUs = Math.max(0, ...floors, ...confirmed.map(timeOf));
  if (confirmed.length > 0 || leastUs > regions.floorUs) {
    const received = peers.map(({ tag }, at) => [tag, reports[at]?.sentUntilUs ?? 0]);
    await changeRegions(site, container, ({ floorUs }) => ({
      floorUs: Math.max(floorUs, leastUs),
      receivedUs: Object.fromEntries(received),
    }));
    await waitForStaleWriters(site, container);
  }
  await inParallel(confirmed, inFlightMax, ({ sort, version }) =>
    tables.update({ ...deletionsOf(regions), sort }, (row) =>
      sameVersion(row?.version, version) ? 'delete' : 'keep',
    ),
  );
  const isSettled = container.createdUs < clock.earliestUs() - purgeAfterMs * 1000;
  const floorUs = Math.max(leastUs, regions.floorUs);
  if (!page.more && isSettled && reports.some((one) => (one?.floorUs ?? 0) > floorUs))
    throw deferredFailure('The floor of a peer cannot be taken until the lag has fallen');
  return page.more ? rows.at(-1)?.sort : undefined;
}

async function confirm(
  { context, link }: BucketSite,
  container: Container,
  due: readonly StoredRow[],
): Promise<readonly StoredRow[]> {
  let rows: StoredRow[] = [];
  await inParallel(due, inFlightMax, async (row) => {
    const { name, versionId, stamp } = decodeDeletion(row);
    const versions = await NameVersions.read(context, { container, name }, false);
    const present = await versions.find(versionId);
    // A record that is newer than an existing version is of a failed or unfinished deletion.
    if (present ? compareStamps(stampOf(present.info), stamp) > 0 : await versions.isUnchanged())
      rows.push(row);
  });
  for (const { region } of peersOf(getRegions(container))) {
    const offers = rows.map((row) => offerOf(decodeDeletion(row)));
    const verdicts = await link.call(region, false).merge(bucketRef(container), offers, 'confirm');
    rows = rows.filter((_, at) => verdicts[at] === 'held');
  }
  return rows;
}
