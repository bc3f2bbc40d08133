/** Asynchronous buckets as a feed consumer: one job per peer's copy, and one for upkeep. */
import { Failure, isFailure } from '#common';
import { type Container, type FeedConsumer, type FeedDestination, regionsOf } from '#objects';
import { copyOf, getRegions, peersOf, type RegionCopy } from '#objects/for-replicator';
import type { BucketSite } from './bucket-calls.ts';
import { consumerName } from './bucket-lag.ts';
import { bucketRef } from './bucket-settings.ts';
import { reconcileBucket } from './bucket-upkeep.ts';
import { noteSegments } from './copies/segment-containers.ts';
import { scanDifferences } from './shipping/compare-copies.ts';
import { purgeAfterMs, purgeDeletions } from './shipping/purge-deletions.ts';
import type { Shipper } from './shipping/shipper.ts';

/** About 1,000 objects a second at a round trip of 100 ms. */
const inFlightMax = 256;
const auditMs = 86_400_000;

export function regionConsumer(site: BucketSite, shipper: Shipper): FeedConsumer {
  return {
    name: consumerName,
    remedy: 'see `pileus region status` here, and `pileus status` in the other region',
    destinations: (container) => {
      const regions = regionsOf(container);
      if (regions === undefined) return [];
      const peers = copyOf(regions, regions.self) === undefined ? [] : peersOf(regions);
      return [
        upkeepOf(site, shipper, container),
        ...peers.map((to) => peerOf(site, shipper, { container, to })),
      ];
    },
  };
}

function peerOf(
  site: BucketSite,
  shipper: Shipper,
  job: { readonly container: Container; readonly to: RegionCopy },
): FeedDestination {
  const { link, pollMs } = site;
  const { container, to } = job;
  const pausing = <T>(work: Promise<T>) =>
    work.catch((error: unknown) => {
      if (!isFailure(error) || !['region-unreachable', 'container-name-taken'].includes(error.code))
        throw error;
      throw new Failure(error.kind, error.code, error.sentence, {
        facts: { retryAfterMs: pollMs },
      });
    });
  return {
    key: to.tag,
    inFlightMax,
    auditMs,
    send: async (name, signal) => {
      const [newest] = await pausing(shipper.ship({ container, name, to, signal }));
      await noteSegments(site, container, newest?.row);
    },
    sendSettings: async () => {
      await pausing(link.call(to.region, true).merge(bucketRef(container), [], 'forced'));
    },
    scan: (after) => pausing(scanDifferences(site, job, after)),
  };
}

function upkeepOf(site: BucketSite, shipper: Shipper, container: Container): FeedDestination {
  return {
    key: getRegions(container).self,
    inFlightMax: 1,
    auditMs: purgeAfterMs,
    sendSettings: (signal) => reconcileBucket({ site, shipper, signal }, container),
    scan: async (after) => ({ names: [], next: await purgeDeletions(site, container, after) }),
  };
}
