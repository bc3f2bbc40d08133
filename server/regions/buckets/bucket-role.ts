/** Runs asynchronous buckets over the link between regions. */
import type { BucketCalls } from '#objects';
import type { RegionRole } from '../region-interfaces.ts';

const service = 'buckets';

export const bucketRole: RegionRole = async ({ regions, objects, control }, opened) => {
  const buckets = await objects.joinRegions({
    stored: (account) => control().stored(account),
    link: {
      self: () => regions.self,
      peers: () => regions.list(),
      removed: () => regions.removed(),
      isReachable: (region) => regions.isReachable(region),
      call: (region, urgent) => regions.of<BucketCalls>(region, service, { urgent }),
    },
  });
  const unfollow = regions.follow(() => void buckets.update(regions.isSender()));
  opened.add(() => {
    unfollow();
    return buckets.close();
  });
  regions.offer(service, (from) => buckets.calls(from));
  regions.addLag(async () => (await buckets.lags()).map((lag) => ({ ...lag, kind: 'bucket' })));
  await buckets.update(regions.isSender());
};
