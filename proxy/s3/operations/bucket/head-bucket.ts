/** HeadBucket. */
import { openBucket } from '../../access/access.ts';
import type { Operation } from '../../context.ts';
import { emptyReply } from '../../reply/reply.ts';
import { regionName } from '../../request/region.ts';

export const headBucket: Operation = async (request, services) => {
  await openBucket(request, services, 's3:ListBucket');
  return emptyReply(200, {
    'content-type': 'application/xml',
    'x-amz-bucket-region': regionName(services.settings.region),
    'x-amz-access-point-alias': 'false',
  });
};
