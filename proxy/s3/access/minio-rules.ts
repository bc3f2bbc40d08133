/**
 * How MinIO matches a statement, as of its release of January 2025. Where it would ignore a Deny
 * that plainly names a request, the Deny holds here. `test/external/minio/policies.test.ts`
 * compares both servers, and docs/operator/migrate.md lists the differences.
 */
import { Buffer } from 'node:buffer';
import { conditionHolds } from './condition-operators.ts';
import { type MatchBudget, matchesGlob } from './glob.ts';
import type { PolicyRequest } from './policy-request.ts';
import type { Statement } from './policy-types.ts';
import { queryKeyPrefix } from './request-context.ts';

/** An action in lower case, and its resource. */
export interface Target {
  readonly action: string;
  readonly resource: string;
  /** A name that a pattern can match only by being equal to it. */
  readonly exactResource?: string;
}

const s3Prefix = 'arn:aws:s3:::';

const mapping = (to: string, from: string) =>
  from.split(' ').map((name) => [`s3:${name}`.toLowerCase(), `s3:${to}`.toLowerCase()] as const);

/** The actions by which MinIO authorizes the requests that need these actions at Amazon. */
const sameResource = new Map([
  ...mapping('GetObject', 'GetObjectVersion'),
  ...mapping('DeleteObject', 'DeleteObjectVersion'),
  ...mapping('GetObjectTagging', 'GetObjectVersionTagging'),
  ...mapping('PutObjectTagging', 'PutObjectVersionTagging'),
  ...mapping('DeleteObjectTagging', 'DeleteObjectVersionTagging'),
  ...mapping('GetBucketTagging', 'ListTagsForResource'),
  ...mapping('PutBucketTagging', 'TagResource UntagResource'),
]);

/** These actions are authorized on the bucket, even for an object. */
const onBucket = new Map([
  ...mapping('PutBucketPolicy', 'PutBucketAcl PutObjectAcl PutObjectVersionAcl'),
  ...mapping('GetBucketPolicy', 'GetBucketAcl GetObjectAcl GetObjectVersionAcl GetBucketLogging'),
  ...mapping('GetBucketPolicy', 'GetBucketWebsite GetAccelerateConfiguration'),
  ...mapping('GetBucketPolicy', 'GetBucketRequestPayment'),
]);

/** The statement applies to the request if it matches one of these targets. */
export function minioTargets(statement: Statement, request: PolicyRequest): readonly Target[] {
  const { allows, notActions, notResources, actions } = statement;
  // MinIO says that a key is missing to whoever may make the request.
  const { reveals } = request;
  const action = (reveals ?? request).action.toLowerCase();
  const resource = reveals === undefined ? request.resource : `${request.resource}/${reveals.key}`;
  // MinIO has no IAM, so only a statement that names its actions and resources can allow them.
  if (!action.startsWith('s3:'))
    return allows && (notActions || notResources) ? [] : [{ action, resource }];
  // A bucket policy, unlike a user's, matches the bucket without a slash.
  const target = (action: string, resource: string): Target =>
    statement.isForAnonymous && !resource.includes('/')
      ? { action, resource, exactResource: resource }
      : targetOf(action, resource, request);
  const own = target(action, resource);
  const bucketAction = onBucket.get(action);
  const theirs =
    bucketAction === undefined
      ? target(minioActionOf(action, request), resource)
      : target(bucketAction, resource.replace(/\/.*/s, ''));
  const targets = [theirs];
  if (action === 's3:listbucketversions') targets.push({ ...own, action: 's3:listbucket' });
  if (allows) {
    // MinIO refuses a policy that names one of these actions.
    const isNamed = bucketAction !== undefined && !notActions && actions.includes(action);
    return isNamed ? [...targets, own] : targets;
  }
  if (!notActions || action === 's3:deleteobjectversion') targets.push(own);
  if (!notResources && own.resource !== resource) targets.push({ ...theirs, resource });
  return targets;
}

function minioActionOf(action: string, { isNew, context }: PolicyRequest): string {
  if (action === 's3:getobjectversion' && isForAttributes(context)) return action;
  if (isNew === true && action === 's3:putobjecttagging') return 's3:putobject';
  return sameResource.get(action) ?? action;
}

/** Only for GetObjectAttributes does MinIO ask for `s3:GetObjectVersion`, and not read the tags. */
const isForAttributes = (context: PolicyRequest['context']): boolean =>
  context(`${queryKeyPrefix}attributes`) !== undefined;

/** MinIO matches a bucket as `BUCKET/`, and the list of buckets as `/`. */
function targetOf(action: string, resource: string, { isPrefix }: PolicyRequest): Target {
  if (action === 's3:listallmybuckets') return { action, resource: `${s3Prefix}/` };
  if (!resource.includes('/')) return { action, resource: `${resource}/`, exactResource: resource };
  const isFolder = isPrefix !== true && resource.endsWith('/');
  return { action, resource, ...(isFolder && { exactResource: resource.slice(0, -1) }) };
}

/** Whether the statement's `Action` or `NotAction` covers the action. */
export function minioCoversAction(
  { actions, notActions }: Statement,
  action: string,
  effort: MatchBudget,
): boolean {
  const isImplied = action === 's3:getobject' && actions.includes('s3:getobjectversion');
  return (isImplied || actions.some((each) => matchesGlob(each, action, effort))) !== notActions;
}

/** The values that MinIO gives to the condition keys. */
export function minioContext(context: PolicyRequest['context']): PolicyRequest['context'] {
  return (key) => {
    if (key.startsWith('s3:existingobjecttag/') && isForAttributes(context)) return undefined;
    if (key === 'aws:userid') return context('aws:username') ?? context(key);
    if (/^(aws:(referer|useragent)|s3:versionid)$/.test(key)) return context(key) ?? [''];
    const parameter = /^s3:(prefix|max-keys)$/.exec(key)?.[1];
    return context(parameter === undefined ? key : queryKeyPrefix + parameter);
  };
}

/** MinIO negates a whole comparison, with its qualifier, and compares no absent number or date. */
export const minioConditionHolds: typeof conditionHolds = (operator, actual, expected, effort) => {
  if (operator.endsWith('IfExists')) return conditionHolds(operator, actual, expected, effort);
  if (/Numeric|Date/.test(operator))
    return actual !== undefined && conditionHolds(operator, actual, expected, effort);
  const positive = operator.replace('Not', '');
  const holds = positive.endsWith('Like')
    ? conditionHolds(positive, actual?.map(asBytes), expected.map(asBytes), effort)
    : conditionHolds(positive, actual, expected, effort);
  return holds === (positive === operator);
};

/** In MinIO, `?` matches one byte of UTF-8. Escaped wildcards, which are lone surrogates, stay. */
export const asBytes = (text: string): string =>
  text.replace(/[^\0-\x7f\p{Surrogate}]+/gu, (part) => Buffer.from(part).toString('latin1'));

/** MinIO leaves every other variable unexpanded. Its names are case-sensitive. */
const variables =
  /^(aws:(username|userid|Referer|SourceIp|UserAgent|SecureTransport|EpochTime)|s3:(signatureversion|authType|x-amz-content-sha256)|jwt:[a-z_]+)$/;

/** Why a new statement cannot be evaluated as MinIO would; undefined if it can. */
export function whyNotAsInMinio({ resources, conditions }: Statement): string | undefined {
  if (conditions.some(({ key }) => key === 'aws:principaltype'))
    return 'aws:PrincipalType has other values here than in MinIO. Use aws:username';
  const texts = [...resources, ...conditions.flatMap(({ values }) => values)];
  const unexpanded = texts
    .flatMap((text) => [...text.matchAll(/\$\{([^}]*)\}/g)])
    .find(([, name = '']) => !variables.test(name));
  return (
    unexpanded &&
    `The variable ${unexpanded[0].slice(0, 128)} is not supported in a MinIO policy. Use one such as \${aws:username}, or write the value`
  );
}
