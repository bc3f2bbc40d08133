/** Runs asynchronous buckets over the link between regions. */
import { accountOf } from '#proxy/authenticator';
import { AsyncBuckets } from '#replicator/regions/buckets/async-buckets';
import type { BucketCalls, RegionLink } from '#replicator/regions/buckets/bucket-calls';
import { controlService, type ProjectCalls } from '../../interfaces/region-calls.ts';
import { runOneTimeSteps } from '../../one-time-steps.ts';
import { shareRegions } from '../../workers/region-workers.ts';
import type { RegionContext } from './region-context.ts';

const service = 'buckets';

/** Called on every member before it serves peers: at startup, or at the region's first join. */
export async function openBuckets(
  { regions, objects, verifier, control, context }: RegionContext,
  opened: AsyncDisposableStack,
): Promise<AsyncBuckets> {
  const link: RegionLink = {
    self: () => regions.self,
    peers: () => regions.list(),
    removed: () => regions.removed(),
    isReachable: (region) => regions.isReachable(region),
    isStale: () => regions.isStale(),
    call: (region, urgent) => regions.of<BucketCalls>(region, service, { urgent }),
  };
  const buckets = new AsyncBuckets(objects, {
    link,
    stored: (account) => control.stored(account),
    findUnreadable: (bucket, signal) => verifier.findUnreadable(bucket, signal),
    accountNames: async () =>
      (await controlService<ProjectCalls>(control, 'projects').listIds()).map(accountOf),
  });
  const share = shareRegions(link, context);
  const unfollow = regions.follow(() => {
    void buckets.update(regions.isSender());
    void share(true);
  });
  opened.defer(async () => {
    unfollow();
    await Promise.all([buckets.close(), share(false)]);
  });
  await share(true);
  regions.offer(service, (from) => buckets.calls(from));
  regions.addLag(async () => (await buckets.lags()).map((lag) => ({ ...lag, kind: 'bucket' })));
  regions.addComparison('bucket', async (request, run) => {
    if (regions.isStale()) await buckets.policies.refill(request.region);
    return await buckets.comparisons.compare(request, run);
  });
  await buckets.update(regions.isSender());
  await runOneTimeSteps('regions', buckets.protection, context, opened);
  return buckets;
}
