/** Shares S3's IAM over the link between regions. */
import { followSecret, sessionKeyFile } from '#membership/folder/replaceable-secret';
import { type IamCalls, SharedIam } from '#proxy/s3/iam/regions/shared-iam';
import type { Objects } from '../objects.ts';
import type { DataPlaneParts } from '../parts.ts';
import type { RegionContext } from './region-context.ts';

export type IamParts = Pick<Objects, 'authenticator' | 'projectIds' | 'iamChanges'> &
  Pick<DataPlaneParts, 'members' | 'membership'>;

const service = 'iam';
const resource = 's3';

/** `identityHome` gives undefined until the link has opened. */
export function openIam(
  parts: RegionContext & IamParts,
  identityHome: () => string | undefined,
  opened: AsyncDisposableStack,
): void {
  const { regions, members, membership, context } = parts;
  const { clock, random, log, observers } = context;
  const iam = new SharedIam({
    link: regions,
    call: (region, urgent) => regions.of<IamCalls>(region, service, { urgent }),
    records: parts.objects.records,
    authenticator: parts.authenticator,
    projectIds: parts.projectIds,
    secret: parts.masterKeys,
    sessionKey: followSecret(parts.folder, sessionKeyFile, clock),
    identityHome: () => identityHome() ?? '',
    isOpen: () =>
      identityHome() !== undefined && (members?.hooks() !== undefined || !membership.isMember),
    forget: () => void Atomics.add(parts.iamChanges, 0, 1),
    clock,
    random,
    log,
    observers,
  });
  const unfollow = regions.follow(() => {
    iam.follow().catch((error: unknown) => {
      log.warn({ err: error }, 'cannot follow the regions for IAM; retrying');
    });
  });
  opened.defer(() => {
    unfollow();
    return iam.close();
  });
  regions.offer(service, (from) => iam.calls(from));
  regions.addLag(async () => iam.lags().map((lag) => ({ ...lag, kind: service, name: resource })));
  regions.addComparison(service, async ({ region, name = resource }, run) =>
    name === resource ? [{ name, ...(await iam.compare(region, run)) }] : [],
  );
}
