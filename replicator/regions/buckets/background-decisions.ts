/**
 * What lifecycle rules and the expirer need from the other copies of a bucket before they act. Most
 * deletions need nothing, because they rank below any write that they have not seen
 * (`objects/regions/stamps/background-deletions.ts`).
 */
import { LRUCache } from 'lru-cache';
import { upToEntries } from '#common/memory/cache-limit';
import {
  type Container,
  type DeleteOptions,
  type DeleteOutcome,
  isAtHome,
  type ObjectRef,
} from '#objects';
import {
  confirmationOf,
  deferredFailure,
  deleteObject,
  getRegions,
  isUnconfirmed,
  peersOf,
  type RegionCopy,
} from '#objects/for-replicator';
import type { BucketSite } from './bucket-calls.ts';
import { bucketRef, checkRecovered, fetchNewestSettings, homeOf } from './bucket-settings.ts';
import { readName } from './shipping/name-state.ts';
import type { Shipper } from './shipping/shipper.ts';

const confirmationsMax = 3;
const confirmedVersionsMax = 100_000;
const comparedCopiesMax = 100_000;

export class BackgroundDecisions {
  private readonly site: BucketSite;
  private readonly shipper: Shipper;
  /** Keyed by name, so that one confirmation serves the deletions of all its versions. */
  private readonly confirmed = new LRUCache<string, ReadonlySet<string>>({
    maxSize: confirmedVersionsMax,
    sizeCalculation: ({ size }) => size + 1,
  });
  /** The tags of the copies whose settings this process has read. */
  private readonly compared = new LRUCache<string, true>(upToEntries(comparedCopiesMax));

  constructor(site: BucketSite, shipper: Shipper) {
    this.site = site;
    this.shipper = shipper;
  }

  /**
   * The bucket with its newest settings. They change at the home, which lacks a change only if it
   * was restored from a snapshot. So a home continues while the link is down, unless it has
   * restarted since.
   */
  async currentSettings(container: Container): Promise<Container> {
    checkRecovered(this.site, container);
    const regions = getRegions(container);
    const atHome = isAtHome(container);
    const peers = atHome ? peersOf(regions) : [homeOf(regions)];
    const needed = peers.filter(({ tag }) => !atHome || !this.compared.get(tag));
    const { newest, answered } = await fetchNewestSettings(this.site, container, peers);
    for (const { tag } of answered) this.compared.set(tag, true);
    const silent = needed.find((copy) => !answered.includes(copy));
    if (silent !== undefined)
      throw waitingFor(silent, `The lifecycle rules of ${container.name} are paused`);
    return newest;
  }

  /** Decides in this region, and has the copies confirm the name if the decision needs that. */
  async delete(ref: ObjectRef, options: DeleteOptions): Promise<DeleteOutcome> {
    if (this.site.link.isStale())
      throw deferredFailure(`Object ${ref.name} cannot expire until this region is refilled`);
    const key = `${ref.container.id}/${ref.name}`;
    let confirmed = this.confirmed.get(key) ?? new Set<string>();
    for (let confirmations = 0; ; confirmations++) {
      try {
        return await deleteObject(this.site.context, ref, { ...options, confirmed });
      } catch (error) {
        if (!isUnconfirmed(error)) throw error;
      }
      if (confirmations === confirmationsMax)
        throw deferredFailure(`Object ${ref.name} keeps changing. It will expire later`);
      confirmed = await this.confirm(ref);
      this.confirmed.set(key, confirmed);
    }
  }

  /**
   * Sends the name to each copy, then fetches it from each. A version that has the same stamp
   * afterwards as before had that stamp in every copy.
   */
  private async confirm(ref: ObjectRef): Promise<ReadonlySet<string>> {
    const { context, link } = this.site;
    const { container, name } = ref;
    const peers = peersOf(getRegions(container));
    const silent = peers.find(({ region }) => !link.isReachable(region));
    if (silent !== undefined) throw waitingFor(silent, `Object ${name} cannot expire`);
    const { held } = await readName(context, ref);
    await Promise.all(
      peers.map(async (to) => {
        await this.shipper.ship({ container, name, to, isForced: true });
        await link.call(to.region, true).flush(bucketRef(container), name);
      }),
    );
    return new Set(held.flatMap(({ row }) => (row ? [confirmationOf(row.info)] : [])));
  }
}

const waitingFor = ({ region }: RegionCopy, what: string): Error =>
  deferredFailure(
    `${what} while region ${region} is unreachable, because a client may have made a change there. See \`pileus region status\``,
  );
