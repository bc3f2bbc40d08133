/** The routes of all S3 operations. The first match wins. */

import type { Container } from '#objects';
import type { Action } from '../access/action-table.ts';
import type { Operation } from './context.ts';
import { type Served, serve } from './dispatch/authorizer.ts';
import { bucketRoutes } from './dispatch/bucket-routes.ts';
import { type Declaration, plain } from './dispatch/declaration.ts';
import { body } from './dispatch/inputs.ts';
import { objectRoutes } from './dispatch/object-routes.ts';
import { type Route, rows } from './dispatch/route.ts';
import { onBucket, onProject } from './dispatch/targets.ts';
import { queryApi } from './iam/query-api.ts';
import { listTagsForResource, tagResource, untagResource } from './operations/service/control.ts';
import { listBuckets } from './operations/service/list-buckets.ts';

const bucketListing: Declaration = {
  actions: ['s3:ListAllMyBuckets'],
  headers: {},
  parameters: plain('prefix', 'continuation-token', 'max-buckets', 'bucket-region'),
  pageSize: 'max-buckets',
  uses: [
    {
      actions: ['s3:ListBucket', 's3:GetBucketLocation'],
      on: 'a bucket: either shows it to a caller who may not list all',
    },
  ],
};

export const routes: readonly Route[] = [
  ...rows('GET', 'service', [['ListBuckets', '', serve(bucketListing, onProject, listBuckets)]]),
  { operation: 'QueryApi', method: 'POST', on: 'service', declaration: 'by action', run: queryApi },
  ...bucketRoutes,
  ...objectRoutes,
];

/** Amazon's wording makes Terraform fall back to GetBucketTagging and PutBucketTagging. */
const refusal = (action: Action, bucket: string) =>
  `User is not authorized to perform: ${action} on resource: "arn:aws:s3:::${bucket}"`;

function control(
  action: Action,
  handler: Operation<Container>,
  inputs: Partial<Pick<Declaration, 'headers' | 'parameters'>> = {},
): Served {
  const declaration = { headers: {}, parameters: {}, ...inputs, refusal };
  return serve({ actions: [action], ...declaration }, onBucket, handler);
}

/** The routes of the S3 Control API, at `/v20180820/tags/ARN`. */
export const controlRoutes: readonly Route[] = [
  ...rows('GET', 'bucket', [
    ['ListTagsForResource', '', control('s3:ListTagsForResource', listTagsForResource)],
  ]),
  ...rows('POST', 'bucket', [
    ['TagResource', '', control('s3:TagResource', tagResource, { headers: body })],
  ]),
  ...rows('DELETE', 'bucket', [
    [
      'UntagResource',
      '',
      control('s3:UntagResource', untagResource, { parameters: plain('tagKeys') }),
    ],
  ]),
];
