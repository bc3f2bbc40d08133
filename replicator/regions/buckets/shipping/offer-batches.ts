/** Gathers the small offers of one bucket to one peer into few calls. */
import type { Container } from '#objects';
import type { BucketSite, MergeMode, Offer, OfferVerdict } from '../bucket-calls.ts';
import { bucketRef } from '../bucket-settings.ts';

interface Destination {
  readonly container: Container;
  readonly region: string;
  readonly mode: MergeMode;
}

interface Batch {
  readonly offers: Offer[];
  readonly verdicts: Promise<readonly OfferVerdict[]>;
  bytes: number;
}

export const offersMax = 128;
const batchBytesMax = 256 * 1024;
const gatherMs = 2;

export class OfferBatches {
  private readonly site: BucketSite;
  private readonly open = new Map<string, Batch>();

  constructor(site: BucketSite) {
    this.site = site;
  }

  async send(to: Destination, offer: Offer): Promise<OfferVerdict | undefined> {
    const key = `${to.region} ${to.container.id} ${to.mode}`;
    const batch = this.open.get(key) ?? this.begin(key, to);
    const index = batch.offers.push(offer) - 1;
    batch.bytes += (offer.body?.length ?? 0) + (offer.meta?.length ?? 0);
    if (batch.offers.length === offersMax || batch.bytes >= batchBytesMax) this.open.delete(key);
    return (await batch.verdicts)[index];
  }

  private begin(key: string, { container, region, mode }: Destination): Batch {
    const { context, link } = this.site;
    const offers: Offer[] = [];
    const verdicts = context.clock.sleep(gatherMs).then(() => {
      if (this.open.get(key)?.offers === offers) this.open.delete(key);
      return link.call(region, false).merge(bucketRef(container), offers, mode);
    });
    const batch = { offers, verdicts, bytes: 0 };
    this.open.set(key, batch);
    return batch;
  }
}
