/** MinIO's rules by example. `test/external/minio/policies.test.ts` compares them with MinIO. */

import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { stricterPolicy } from '../iam/regions/stricter-policy.ts';
import { asMinioPolicy, asWritten } from '../minio/policies.ts';
import { policyOf } from '../testing/iam-client.ts';
import { findChangedMeaning } from './changed-policies.ts';
import { evaluatePolicy } from './evaluate-policy.ts';
import { parsePolicy } from './policy-document.ts';

const arn = (path: string) => `arn:aws:s3:::${path}`;
const everything = { Effect: 'Allow', Action: 's3:*', Resource: arn('*') };
const allow = (Action: string, path: string) => ({ Effect: 'Allow', Action, Resource: arn(path) });
const deny = (Action: string, path: string) => ({ ...allow(Action, path), Effect: 'Deny' });
const readOnly = { Effect: 'Deny', NotAction: 's3:GetObject', Resource: arn('b/*') };
const exceptBucket = { Effect: 'Allow', Action: 's3:*', NotResource: arn('b/*') };

function verdictOf(text: string, action: string, resource: string) {
  const context = (key: string) => (key === 'aws:username' ? ['ann'] : undefined);
  return evaluatePolicy(parsePolicy(text, {}), { principal: undefined, action, resource, context });
}

test.for([
  [exceptBucket, 's3:PutBucketPolicy', 'b', 'silent', 'allow'],
  [readOnly, 's3:PutBucketPolicy', 'b', 'deny', 'silent'],
  [readOnly, 's3:GetObjectVersion', 'b/k', 'silent', 'deny'],
  [deny('s3:*', '*-data/*'), 's3:ListBucket', 'a-data', 'deny', 'silent'],
  [deny('s3:GetObjectTagging', 'b/*'), 's3:GetObjectVersionTagging', 'b/k', 'deny', 'silent'],
  [deny('s3:PutBucketPolicy', 'b'), 's3:PutObjectAcl', 'b/k', 'deny', 'silent'],
  [allow('s3:*', 'b/home/*'), 's3:PutObjectAcl', 'b/home/k', 'silent', 'allow'],
  [allow('s3:PutObjectAcl', 'b/home/*'), 's3:PutObjectAcl', 'b/home/k', 'allow', 'allow'],
  [allow('s3:ListBucket', '*-data'), 's3:ListBucket', 'a-data', 'silent', 'allow'],
  [allow('s3:ListBucket', 'b/*'), 's3:ListBucketVersions', 'b', 'allow', 'silent'],
  [allow('s3:GetObject', `b/\${aws:userid}/*`), 's3:GetObject', 'b/ann/k', 'allow', 'silent'],
  [allow('s3:GetObject', 'b/caf??'), 's3:GetObject', 'b/café', 'allow', 'silent'],
] as const)('%j and %s on %s: %s for MinIO, %s for IAM', ([one, action, path, minio, iam]) => {
  expect(verdictOf(asMinioPolicy(policyOf(one)), action, arn(path))).toBe(minio);
  expect(verdictOf(policyOf(one), action, arn(path))).toBe(iam);
});

test.for([
  [deny('s3:GetObject', 'b/*'), 's3:GetObjectVersion', 'deny'],
  [deny('s3:DeleteObject', 'b/*'), 's3:DeleteObjectVersion', 'deny'],
  [{ ...readOnly, Condition: { StringEquals: { 'aws:username': '' } } }, 's3:PutObject', 'deny'],
  [allow('s3:*', 'b/k'), 's3:PutObjectAcl', 'silent'],
  [allow('s3:GetObject', 'b/*'), 's3:GetObjectVersion', 'silent'],
  [allow('s3:GetObject', 'b/*'), 's3:GetObject', 'allow'],
  [allow('s3:ListBucket', 'b'), 's3:ListBucket', 'allow'],
] as const)('%j of a migrated bucket and %s: %s', ([one, action, verdict]) => {
  const document = { Id: 'MinIO:anonymous-only', Statement: { ...one, Principal: '*' } };
  const statements = parsePolicy(JSON.stringify(document), { bucket: 'b' });
  const request = { principal: undefined, action, resource: arn('b/k'), context: () => undefined };
  const missing = { resource: arn('b'), reveals: { action: 's3:GetObject', key: 'k' } };
  const question = { ...request, ...(action === 's3:ListBucket' && missing) };
  expect(evaluatePolicy(statements, question)).toBe(verdict);
});

test.for([
  [deny('s3:*', 'b/*'), 's3:ListBucket', 'b', false, 'silent'],
  [deny('s3:GetObject', `b/\${aws:username}*`), 's3:GetObject', 'b/k', false, 'silent'],
  [deny('s3:ListBucket', 'b'), 's3:ListBucketVersions', 'b', false, 'deny'],
  [allow('s3:*', 'b/*'), 's3:PutObjectAcl', 'b/k', false, 'silent'],
  [allow('s3:*', 'b/k'), 's3:PutObjectAcl', 'b/k', true, 'allow'],
] as const)('migrated %j and %s on %s, new %s: %s', ([one, action, path, isNew, verdict]) => {
  const document = { Id: 'MinIO:anonymous-only', Statement: { ...one, Principal: '*' } };
  const statements = parsePolicy(JSON.stringify(document), { bucket: 'b' });
  const request = { principal: undefined, action, resource: arn(path), context: () => undefined };
  expect(evaluatePolicy(statements, { ...request, isNew })).toBe(verdict);
});

test('a MinIO policy grants nothing in IAM by leaving it out', () => {
  const text = policyOf({ Effect: 'Allow', NotAction: 's3:PutObject', NotResource: arn('b/*') });
  expect(verdictOf(asMinioPolicy(text), 'iam:CreateUser', 'arn:aws:iam::p:user/u')).toBe('silent');
});

test('a policy is shown as it was written', () => {
  const document = { Version: '2012-10-17', Id: 'mine', Statement: [readOnly] };
  expect(JSON.parse(asWritten(asMinioPolicy(JSON.stringify(document))))).toEqual(document);
  expect(asWritten(asMinioPolicy(policyOf(readOnly)))).toBe(policyOf(readOnly));
});

test.for([
  [allow('s3:GetObject', `b/\${*}`), 'is not supported in a MinIO policy'],
  [{ ...everything, Condition: { StringEquals: { 'aws:principaltype': 'User' } } }, 'other values'],
  [{ ...everything, Condition: { StringNotEquals: { 'aws:groups': 'a' } } }, 'not implemented'],
] as const)('%j is refused', ([one, cause]) => {
  expect(() => parsePolicy(asMinioPolicy(policyOf(one)), { isNew: true })).toThrow(
    withCode(['s3-malformed-policy', 's3-not-implemented'], cause),
  );
});

test('a merge between regions keeps the dialect, and mixes none', () => {
  const merged = (other: string) =>
    stricterPolicy([asMinioPolicy(policyOf(everything, readOnly)), other]) ?? '';
  const same = merged(asMinioPolicy(policyOf(everything)));
  expect(verdictOf(same, 's3:ListBucket', arn('b'))).toBe('deny');
  expect(verdictOf(same, 's3:ListBucket', arn('c'))).toBe('allow');
  expect(verdictOf(merged(policyOf(everything)), 's3:ListBucket', arn('c'))).toBe('deny');
});

const changeOf = (text: string) => findChangedMeaning(text, parsePolicy(text, {}), true)?.cause;

test('a policy that release 0.4 rewrote follows MinIO, and is reported', () => {
  const written = [allow('s3:*', 'b/*'), readOnly];
  const implied = { ...written[0], Resource: [arn('b/*'), arn('b')], Sid: 'ImpliedByMinio1' };
  const stored = policyOf(...written, implied);
  expect(verdictOf(stored, 's3:PutBucketPolicy', arn('b'))).toBe('deny');
  expect(asWritten(stored)).toBe(policyOf(...written));
  expect(changeOf(stored)).toContain("now follows MinIO's rules");
  expect(changeOf(policyOf(allow('s3:*', 'b/*'), implied))).toBeUndefined();
  expect(changeOf(asMinioPolicy(stored))).toBeUndefined();
});

test('a policy that release 0.4 left as it was is reported if MinIO would restrict more', () => {
  for (const one of [readOnly, exceptBucket, deny('s3:GetObjectTagging', 'b/*')])
    expect(changeOf(policyOf(everything, one))).toContain('may have been written for MinIO');
  expect(changeOf(policyOf(everything, deny('s3:PutObject', 'b/*')))).toBeUndefined();
});
