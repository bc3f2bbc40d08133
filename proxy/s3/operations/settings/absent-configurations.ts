/** Bucket configurations that cannot be set. Reading them correctly reports that none exists. */

import { openBucket } from '../../access/access.ts';
import type { Action } from '../../access/actions.ts';
import type { Operation } from '../../context.ts';
import { xmlReply } from '../../reply/reply.ts';
import { S3Failure } from '../../reply/s3-failure.ts';
import { element, s3Document } from '../../xml/write.ts';

interface Absent {
  readonly actions: { readonly get: Action; readonly put: Action };
  readonly root: string;
}

export const analytics: Absent = {
  actions: { get: 's3:GetAnalyticsConfiguration', put: 's3:PutAnalyticsConfiguration' },
  root: 'ListBucketAnalyticsConfigurationsResult',
};

export const metrics: Absent = {
  actions: { get: 's3:GetMetricsConfiguration', put: 's3:PutMetricsConfiguration' },
  root: 'ListMetricsConfigurationsResult',
};

export const tiering: Absent = {
  actions: {
    get: 's3:GetIntelligentTieringConfiguration',
    put: 's3:PutIntelligentTieringConfiguration',
  },
  root: 'ListBucketIntelligentTieringConfigurationsResult',
};

export function listNone({ actions, root }: Absent): Operation {
  return async (request, services) => {
    await openBucket(request, services, actions.get);
    return xmlReply(200, s3Document(root, element('IsTruncated', false)));
  };
}

export function getNone({ actions }: Absent): Operation {
  return async (request, services) => {
    await openBucket(request, services, actions.get);
    throw new S3Failure('NoSuchConfiguration');
  };
}

export function deleteNone({ actions }: Absent): Operation {
  return async (request, services) => {
    await openBucket(request, services, actions.put);
    throw new S3Failure('NoSuchConfiguration');
  };
}
