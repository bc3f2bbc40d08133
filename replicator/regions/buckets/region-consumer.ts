/** Asynchronous buckets as a feed consumer: a job per peer's copy, for upkeep, and for expiry. */
import { Failure, isFailure } from '#common';
import { type Container, type FeedConsumer, type FeedDestination, regionsOf } from '#objects';
import { copyOf, getRegions, isInternal, peersOf } from '#objects/for-replicator';
import { consumerName } from './bucket-lag.ts';
import { bucketRef } from './bucket-settings.ts';
import { reconcileBucket } from './bucket-upkeep.ts';
import type { CopyPair } from './comparison/compare-names.ts';
import { noteSegments } from './copies/segment-containers.ts';
import type { UpkeepParts } from './erase-copy.ts';
import { noteExpiries } from './shipping/note-expiries.ts';
import { purgeAfterMs, purgeDeletions } from './shipping/purge-deletions.ts';

/** About 1,000 objects a second at a round trip of 100 ms. */
const inFlightMax = 256;
const auditMs = 86_400_000;
/** The delay before another audit, after a comparison has failed. */
const reauditMs = 60_000;

export function regionConsumer(parts: UpkeepParts): FeedConsumer {
  return {
    name: consumerName,
    remedy: 'see `pileus region status` here, and `pileus status` in the other region',
    destinations: (container) => {
      const regions = regionsOf(container);
      if (regions === undefined) return [];
      if (isInternal(container)) return [upkeepOf(parts, container)];
      const peers = copyOf(regions, regions.self) === undefined ? [] : peersOf(regions);
      return [
        upkeepOf(parts, container),
        expiryOf(parts, container),
        ...peers.map((to) => peerOf(parts, { container, to })),
      ];
    },
  };
}

function peerOf({ site, shipper, comparisons }: UpkeepParts, job: CopyPair): FeedDestination {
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
    get auditMs() {
      return comparisons.log.cached(job).failure === undefined ? auditMs : reauditMs;
    },
    send: async (name, signal, offersAll) => {
      const [newest] = await pausing(shipper.ship({ container, name, to, signal, offersAll }));
      await noteSegments(site, container, newest?.row);
    },
    sendSettings: async () => {
      // The call is not urgent, so that a rollback to before this revision is noticed.
      await pausing(link.call(to.region, false).merge(bucketRef(container), [], 'forced'));
    },
    scan: (after, signal) => pausing(comparisons.audit(job, after, signal)),
  };
}

function upkeepOf(parts: UpkeepParts, container: Container): FeedDestination {
  const { site } = parts;
  return {
    key: getRegions(container).self,
    inFlightMax: 1,
    auditMs: purgeAfterMs,
    sendSettings: (signal) => reconcileBucket({ ...parts, signal }, container),
    scan: async (after) => ({ names: [], next: await purgeDeletions(site, container, after) }),
  };
}

/** This job has no audit, so it scans once, and again only after a gap in the feed. */
function expiryOf({ site }: UpkeepParts, container: Container): FeedDestination {
  return {
    key: 'expiry',
    inFlightMax: 1,
    scan: async (after) => ({
      names: [],
      next: await noteExpiries(site.context, container, after),
    }),
  };
}
