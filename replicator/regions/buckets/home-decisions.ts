/**
 * Conditional writes, version deletions and lock changes, which the bucket's home decides:
 *
 * 1. The client's region ships its versions of the name to the home.
 * 2. The home decides by an ordinary compare-and-set.
 * 3. The home ships the name back, also after a refusal, so the client reads what the decision
 *    used.
 */
import { isFailure, randomHex } from '#common';
import {
  type DeleteOptions,
  type DeleteOutcome,
  type Fields,
  isAtHome,
  lockFields,
  type ObjectFields,
  type ObjectInfo,
  type ObjectRef,
  type PutOutcome,
  ruleNoLongerApplies,
  type UpdateOptions,
} from '#objects';
import { isRefusal } from '#objects/failures';
import {
  checkLock,
  checkName,
  createObjects,
  deferredFailure,
  deleteObject,
  encodeStamp,
  findDeletion,
  getRegions,
  isBackground,
  isBackgroundDeletion,
  justAfter,
  overrideOf,
  type Proposal,
  peersOf,
  proposalField,
  type RegionCopy,
  stampOf,
  updateObject,
  writableRegions,
  writeRowLocally,
} from '#objects/for-replicator';
import type { BackgroundDecisions } from './background-decisions.ts';
import type { AcceptedWrite, BucketSite, Offer, ProposedWrite } from './bucket-calls.ts';
import { bucketRef, callHome, checkRecovered, homeOf } from './bucket-settings.ts';
import { mergeOffer } from './shipping/merge-offer.ts';
import { endTransfer, receiveBytes, receiveFields } from './shipping/receive-content.ts';
import { metaOf } from './shipping/send-content.ts';
import { offerOf, type Shipper, urgentBytesMax } from './shipping/shipper.ts';

/** An object at the home, and the copy that sent the request. */
type PeerRequest = ObjectRef & { readonly to: RegionCopy };

const attemptsMax = 10;

export class HomeDecisions {
  private readonly site: BucketSite;
  private readonly shipper: Shipper;
  private readonly background: BackgroundDecisions;

  constructor(site: BucketSite, shipper: Shipper, background: BackgroundDecisions) {
    this.site = site;
    this.shipper = shipper;
    this.background = background;
  }

  async propose(proposal: Proposal): Promise<PutOutcome> {
    const { site } = this;
    const { container, name, conditions, row, inline: body } = proposal;
    await this.gather(proposal);
    if (isAtHome(container)) return await writeRowLocally(site.context, proposal, row, body);
    const regions = getRegions(container);
    const id = `${regions.self}:${randomHex(site.context.random, 6)}`;
    const bucket = bucketRef(container);
    const home = callHome(site, container, row.info.size <= urgentBytesMax);
    const sending = {
      container,
      region: homeOf(regions).region,
      row: { ...row, body },
      transfer: id,
    };
    const { offer, versionId, replaced } = await this.shipper.content
      .send(sending, (content) => home.propose(bucket, { ...content, name, id, conditions }))
      .catch((error: unknown) => {
        if (isRefusal(error) && row.uploadId === undefined)
          site.context.garbage.add(undefined, row.blobs, { own: true });
        throw error;
      });
    const { info, ...stored } = row;
    if (offer !== undefined)
      await mergeOffer(site.context, {
        container,
        offer,
        bytes: { ...stored, body },
        isStillHeld: () => home.holds(bucket, offer),
      });
    return { info: versionId === undefined ? info : { ...info, versionId }, replaced };
  }

  async accept(request: PeerRequest, proposed: ProposedWrite): Promise<AcceptedWrite> {
    const { context } = this.site;
    const { container } = request;
    const { id, conditions } = proposed;
    const received = (await receiveFields(context, request.name, proposed.meta)).info;
    const info = { ...received, system: { ...received.system, [proposalField]: id } };
    const bytes = await receiveBytes(context, container, { ...proposed, info });
    if (bytes === undefined)
      throw deferredFailure(`Object ${request.name} was proposed without its bytes`);
    const write = this.propose({
      ...request,
      conditions,
      row: { info, blobs: bytes.blobs },
      inline: bytes.body,
    });
    const outcome = await this.shippingRefusal(request, write).finally(() =>
      endTransfer(context, container, proposed.transfer),
    );
    const held = await this.shipper.ship({ ...request, isForced: true, except: id });
    const own = held.find(({ stamp }) => stamp.proposal === id);
    const offer = own?.row && { ...offerOf(own), meta: await metaOf(this.site, own.row) };
    return { offer, versionId: outcome.info.versionId, replaced: outcome.replaced };
  }

  async delete(ref: ObjectRef, options: DeleteOptions): Promise<DeleteOutcome> {
    const { site } = this;
    const { container, name } = ref;
    if (options.onlyIf !== undefined && !isAtHome(container)) throw ruleNoLongerApplies();
    // The home's clock decides an expiry, but a region frees its space even without the home.
    const { region } = homeOf(getRegions(container));
    if (isBackground(options) && !isAtHome(container) && !site.link.isReachable(region))
      return await this.background.delete(ref, options);
    await this.gather(ref);
    if (!isAtHome(container))
      return await callHome(site, container).deleteObject(bucketRef(container), name, options);
    if (isBackground(options)) return await this.background.delete(ref, options);
    // The next version becomes current, as in S3.
    const { leaves: _, ...uncovering } = options;
    const { versionId } = options;
    const outcome = await deleteObject(
      site.context,
      ref,
      (versionId ?? 'null') === 'null' ? options : uncovering,
    );
    if (!outcome.existed && versionId !== undefined) await this.keepDeleted(ref, versionId);
    return outcome;
  }

  /** An update elsewhere brings back a version that a rule deleted, unless a client did too. */
  private async keepDeleted({ container, name }: ObjectRef, versionId: string): Promise<void> {
    const { context } = this.site;
    const regions = getRegions(container);
    const deleted = await findDeletion(context, regions, { name, versionId });
    if (deleted === undefined || !isBackgroundDeletion(deleted)) return;
    const stamp = encodeStamp(justAfter(deleted, regions.self));
    const offer: Offer = { name, versionId, stamp, isDeleted: true };
    await mergeOffer(context, { container, offer, isStillHeld: async () => true });
  }

  async lock(
    ref: ObjectRef,
    change: (present: ObjectInfo) => ObjectFields,
    options: UpdateOptions = {},
  ): Promise<ObjectInfo> {
    const { container, name } = ref;
    const { head } = createObjects(this.site.context);
    const [home, bucket] = [() => callHome(this.site, container), bucketRef(container)];
    await this.gather(ref);
    if (!isAtHome(container)) await home().flush(bucket, name);
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const info = await head(ref, options);
      const version = {
        name,
        versionId: info.versionId ?? 'null',
        stamp: encodeStamp(stampOf(info)),
      };
      const { system = {} } = change(info);
      const { clock } = this.site.context;
      // The home is not told whether the client may bypass governance retention.
      checkLock(info, { ...info, system }, { clock, override: overrideOf(options) });
      const lock = Object.fromEntries(
        Object.entries(system).filter(([field]) => lockFields.includes(field)),
      );
      if (
        await (isAtHome(container)
          ? this.setLock(ref, version, lock)
          : home().setLock(bucket, version, lock))
      )
        return { ...info, system };
      await this.gather(ref);
    }
    throw deferredFailure(`Too many concurrent changes to object ${name}. Retry the request`);
  }

  /** False if the version has changed. */
  async setLock(ref: ObjectRef, { versionId, stamp }: Offer, lock: Fields): Promise<boolean> {
    // A region with settings from before versioning could still replace the `null` version.
    await this.gather(ref, versionId === 'null');
    const change = (present: ObjectInfo): ObjectFields => {
      if (encodeStamp(stampOf(present)) !== stamp) throw ruleNoLongerApplies();
      const others = Object.entries(present.system).filter(
        ([field]) => !lockFields.includes(field),
      );
      return { ...present, system: { ...Object.fromEntries(others), ...lock } };
    };
    try {
      await updateObject(this.site.context, ref, change, {
        versionId,
        keepModified: true,
        frees: true,
        bypassGovernance: true,
      });
      return true;
    } catch (error) {
      if (isFailure(error) && error.code === 'condition-failed') return false;
      throw error;
    }
  }

  /** Step 3. */
  async answer<T>(request: PeerRequest, decision: Promise<T>): Promise<T> {
    const outcome = await this.shippingRefusal(request, decision);
    await this.shipper.ship({ ...request, isForced: true });
    return outcome;
  }

  private shippingRefusal<T>(request: PeerRequest, decision: Promise<T>): Promise<T> {
    return decision.catch(async (error: unknown) => {
      if (isRefusal(error)) await this.shipper.ship({ ...request, isForced: true });
      throw error;
    });
  }

  /**
   * Step 1. A new home also queries the surviving regions until they have sent everything. A home
   * that was rolled back queries all regions, and learns from its offers what they have deleted.
   */
  private async gather({ container, name }: ObjectRef, fromAll = false): Promise<void> {
    const { link } = this.site;
    const offersAll = link.isStale();
    const ship = (to: RegionCopy) =>
      this.shipper.ship({ container, name, to, isForced: true, offersAll });
    checkName(name);
    const regions = writableRegions(container);
    if (!isAtHome(container)) {
      await ship(homeOf(regions));
      return;
    }
    checkRecovered(this.site, container);
    const peers = peersOf(regions).filter(
      ({ tag }) => fromAll || offersAll || (regions.term > 0 && regions.awaited.includes(tag)),
    );
    if (offersAll) await Promise.all(peers.map(ship));
    await Promise.all(
      peers.map(({ region }) => link.call(region, true).flush(bucketRef(container), name)),
    );
  }
}
