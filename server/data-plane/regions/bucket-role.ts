/** Runs asynchronous buckets over the link between regions. */
import type { BucketCalls, RegionLink } from '#objects';
import { shareRegions } from '../../workers/region-workers.ts';
import type { RegionRole } from './region-context.ts';

const service = 'buckets';

export const bucketRole: RegionRole = async ({ regions, objects, control, context }, opened) => {
  const link: RegionLink = {
    self: () => regions.self,
    peers: () => regions.list(),
    removed: () => regions.removed(),
    isReachable: (region) => regions.isReachable(region),
    call: (region, urgent) => regions.of<BucketCalls>(region, service, { urgent }),
  };
  const buckets = await objects.joinRegions({
    link,
    stored: (account) => control.stored(account),
  });
  const share = shareRegions(link, context);
  const unfollow = regions.follow(() => {
    void buckets.update(regions.isSender());
    void share(true);
  });
  opened.add(async () => {
    unfollow();
    await Promise.all([buckets.close(), share(false)]);
  });
  await share(true);
  regions.offer(service, (from) => buckets.calls(from));
  regions.addLag(async () => (await buckets.lags()).map((lag) => ({ ...lag, kind: 'bucket' })));
  await buckets.update(regions.isSender());
};
