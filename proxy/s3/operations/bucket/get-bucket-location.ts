/** GetBucketLocation. */
import { openBucket } from '../../access/access.ts';
import type { Operation } from '../../context.ts';
import { xmlReply } from '../../reply/reply.ts';
import { locationConstraint } from '../../request/region.ts';
import { escapeXml, s3Document } from '../../xml/write.ts';

export const getBucketLocation: Operation = async (request, services) => {
  await openBucket(request, services, 's3:GetBucketLocation');
  const location = escapeXml(locationConstraint(services.settings.region));
  return xmlReply(200, s3Document('LocationConstraint', location));
};
