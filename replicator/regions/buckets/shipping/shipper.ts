/**
 * Brings a peer up to date with one name: offers the stamps, then sends what is missing.
 *
 * A region also offers what it has received. The peer takes bytes only from their origin while that
 * is reachable, so they cross each link once, and the survivors of a lost region can still complete
 * each other's copies.
 */
import { hash } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import { Failure, inParallel } from '#common';
import { upToEntries } from '#common/memory/cache-limit';
import type { ObjectRef } from '#objects';
import {
  decodeStamp,
  deferredFailure,
  encodeStamp,
  getRegions,
  isBackgroundDeletion,
  judgementOf,
  NameVersions,
  type RegionCopy,
  withStamp,
  writtenUs,
} from '#objects/for-replicator';
import type { BucketSite, Offer, OfferVerdict } from '../bucket-calls.ts';
import { bucketRef, epochOf, rollbackRulesOf } from '../bucket-settings.ts';
import { dropVersion, isPurgedElsewhere } from '../rollback/purged-deletions.ts';
import { mergeOffer } from './merge-offer.ts';
import { readName, type StampedVersion } from './name-state.ts';
import { makeNewestCurrent } from './newest-is-current.ts';
import { OfferBatches } from './offer-batches.ts';
import { ContentSender, metaOf } from './send-content.ts';

export interface Shipment extends ObjectRef {
  readonly to: RegionCopy;
  /** A client waits for this shipment. */
  readonly isForced?: boolean;
  /**
   * Also offers what the peer wrote or has confirmed, because the peer may have lost those
   * versions.
   */
  readonly offersAll?: boolean;
  /** The peer must take the bytes from this region, even if it can reach their origin. */
  readonly isRepair?: boolean;
  /** The ID of a proposal that is left out. */
  readonly except?: string;
  readonly signal?: AbortSignal;
}

/** The peer is unlikely to have a younger write, so a small object is sent without a query. */
const recentUs = 10_000_000;
export const urgentBytesMax = 65_536;
const versionsInFlightMax = 16;
const knownMax = 50_000;

export const offerOf = ({ name, versionId, stamp, row }: StampedVersion): Offer => ({
  name,
  versionId,
  stamp: encodeStamp(stamp),
  ...(row === undefined && { isDeleted: true }),
});

export class Shipper {
  readonly content: ContentSender;
  private readonly site: BucketSite;
  private readonly batches: OfferBatches;
  /**
   * What peers have confirmed, so that a name's old versions are not offered with each new version.
   */
  private readonly known = new LRUCache<string, true>(upToEntries(knownMax));

  constructor(site: BucketSite) {
    this.site = site;
    this.content = new ContentSender(site);
    this.batches = new OfferBatches(site);
  }

  /** Returns the name's versions and deletions. */
  async ship(shipment: Shipment): Promise<readonly StampedVersion[]> {
    const { context } = this.site;
    const { to, except } = shipment;
    const first = await readName(context, shipment);
    if (first.isIrregular) await makeNewestCurrent(context, shipment);
    const { held } = first.isIrregular ? await readName(context, shipment) : first;
    // A client must not wait for the refill of a peer that has lost its own writes.
    const mayLackOwn = shipment.offersAll || (shipment.isForced && epochOf(this.site, to) !== '');
    const [newest, ...others] = held.filter(
      ({ stamp }) =>
        (mayLackOwn || (stamp.reviser || stamp.origin) !== to.tag) && stamp.proposal !== except,
    );
    const failures = new Map<StampedVersion, unknown>();
    const send = (one: StampedVersion) =>
      this.shipOnce(shipment, one).catch((error: unknown) => failures.set(one, error));
    if (newest !== undefined) await send(newest);
    const last = others.filter(({ stamp }) => isBackgroundDeletion(stamp));
    const earlier = others.filter(({ stamp }) => !isBackgroundDeletion(stamp));
    await inParallel(earlier, versionsInFlightMax, send);
    // Invariant: a peer gets the delete marker of a lifecycle rule before it deletes the version
    // that the rule expired. If the peer had neither and its clock were slow, its next write would
    // get an earlier stamp than the marker, and be hidden by it.
    if (!failures.keys().some(({ row }) => row && judgementOf(row)))
      await inParallel(last, versionsInFlightMax, send);
    if (failures.size > 0) throw failures.values().next().value;
    return held;
  }

  private async shipOnce(shipment: Shipment, held: StampedVersion): Promise<void> {
    const { container, to, offersAll = false } = shipment;
    const key =
      held.versionId === 'null'
        ? undefined
        : hash('md5', JSON.stringify([to.tag, epochOf(this.site, to), offerOf(held)]), 'base64');
    if (key !== undefined && !offersAll && this.known.get(key)) return;
    shipment.signal?.throwIfAborted();
    const verdict = await this.negotiate(shipment, held);
    const { region } = to;
    if (verdict === 'purged') {
      await dropVersion(this.site, container, offerOf(held));
    } else if (verdict === 'held') {
      if (key !== undefined) this.known.set(key, true);
    } else if (typeof verdict !== 'object') {
      throw deferredFailure(
        `Object ${held.name} is still on its way to region ${region}. Retry the request`,
      );
    } else if ('error' in verdict) {
      throw new Failure(
        'unreachable',
        'region-refused',
        `Region ${region} cannot store it: ${verdict.error}`,
      );
    } else if (!isBackgroundDeletion(decodeStamp(verdict.deleted))) {
      // The peer sends a background deletion itself, after its marker.
      const offer: Offer = { ...offerOf(held), stamp: verdict.deleted, isDeleted: true };
      await mergeOffer(this.site.context, {
        container,
        offer,
        isStillHeld: async () => true,
        ...rollbackRulesOf(this.site, offer),
      });
    }
  }

  private async negotiate(
    shipment: Shipment,
    held: StampedVersion,
  ): Promise<OfferVerdict | 'purged' | undefined> {
    const { container, to, signal, isForced = false, isRepair = false } = shipment;
    const { context, link } = this.site;

    const { stamp } = held;
    const offer = (content?: Partial<Offer>) =>
      this.offer(shipment, { ...offerOf(held), ...content });
    if (held.row === undefined) return await offer();
    const isRecent =
      !link.isStale() &&
      !isRepair &&
      stamp.origin === getRegions(container).self &&
      Math.abs(context.clock.nowUs() - stamp.timeUs) < recentUs;
    const isProposer = isRecent && !isForced && stamp.proposal.startsWith(`${to.tag}:`);
    const isNew = isRecent && !isProposer && stamp.reviser === '' && held.row.blobs.length === 0;
    const needed = isNew ? 'body' : await offer();
    const row = { ...held.row, info: withStamp(held.row.info, stamp) };
    if (needed === 'fields') return await offer({ meta: await metaOf(this.site, row) });
    if (needed !== 'body' || isProposer) return needed;
    if (link.isStale() && (await isPurgedElsewhere(this.site, container, offerOf(held))))
      return 'purged';
    if (row.body === undefined && row.stored.bodyLength > 0) {
      row.body = (
        await (await NameVersions.read(context, shipment, true)).at(row.version.order)
      )?.body;
      if (row.body === undefined) return 'later';
    }
    const transfer = hash(
      'sha256',
      JSON.stringify([held.name, held.versionId, stamp.timeUs, stamp.origin, writtenUs(stamp)]),
    );
    return await this.content.send({ container, region: to.region, row, transfer, signal }, offer);
  }

  private async offer(
    { container, to: { region }, isForced = false, isRepair = false }: Shipment,
    offer: Offer,
  ): Promise<OfferVerdict | undefined> {
    const isSmall = (offer.body?.length ?? 0) <= urgentBytesMax && offer.transfer === undefined;
    const mode = isForced || isRepair ? 'forced' : 'background';
    if (isSmall && !isForced) return await this.batches.send({ container, region, mode }, offer);
    const peer = this.site.link.call(region, isSmall);
    return (await peer.merge(bucketRef(container), [offer], mode))[0];
  }
}
