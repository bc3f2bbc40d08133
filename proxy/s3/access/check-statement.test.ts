/** New policies are refused where a name or value would be dropped; stored ones still open. */

import { describe, expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { parsePostPolicy } from '../post/post-policy.ts';
import { conditionHolds } from './condition-operators.ts';
import { evaluatePolicy } from './evaluate-policy.ts';
import { parsePolicy } from './policy-document.ts';
import type { PolicyBounds } from './policy-types.ts';

const deny = { Effect: 'Deny', Action: 's3:GetObject', Resource: 'arn:aws:s3:::b/*' };
const policyOf = (...Statement: readonly object[]) =>
  JSON.stringify({ Version: '2012-10-17', Statement });

function expectRefusedAsNew(text: string, bounds: PolicyBounds, cause: string): void {
  expect(() => parsePolicy(text, { ...bounds, isNew: true })).toThrow(
    withCode(['s3-malformed-policy', 's3-not-implemented'], cause),
  );
  expect(parsePolicy(text, bounds)).toHaveLength(1);
}

describe.each([
  ['a bucket', { bucket: 'b' }, { ...deny, Principal: '*' }],
  ['a user', {}, deny],
])('the policy of %s', (_, bounds, base) => {
  const withCondition = (operator: string, key: string, value: unknown) =>
    policyOf({ ...base, Condition: { [operator]: { [key]: value } } });

  test.each([
    ['IpAddress', 'aws:SourceIp', '127.0.0.1, 192.0.2.1', 'CIDR'],
    ['NotIpAddress', 'aws:SourceIp', ['10.0.0.0/8', '10.0.0.0/33'], '10.0.0.0/33'],
    ['IpAddressIfExists', 'aws:SourceIp', '10.0.0.0/', 'CIDR'],
    ['ForAnyValue:IpAddress', 'aws:SourceIp', '10.0.*', 'CIDR'],
    ['DateGreaterThan', 'aws:CurrentTime', '24.12.2026', 'ISO 8601'],
    ['DateGreaterThan', 'aws:CurrentTime', '01/02/2026', 'ISO 8601'],
    ['DateLessThan', 'aws:CurrentTime', '2026-02-30', 'ISO 8601'],
    ['DateLessThan', 'aws:CurrentTime', '20261224', 'ISO 8601'],
    ['NumericGreaterThan', 's3:max-keys', '1,000', 'a number'],
    ['NumericGreaterThan', 's3:max-keys', '', 'a number'],
    ['Bool', 'aws:SecureTransport', 'no', 'true or false'],
    ['Null', 's3:x-amz-acl', 1, 'true or false'],
    ['ArnLike', 'aws:PrincipalArn', 'user/ann', 'an ARN'],
    ['IpAddress', 'aws:SourceIpp', '10.0.0.1', 'invalid condition key: "aws:sourceipp"'],
    ['IpAddress', 'asw:SourceIp', '10.0.0.1', 'invalid condition key'],
    ['IpAddress', 'SourceIp', '10.0.0.1', 'invalid condition key'],
    ['StringEquals', 's3:x-amz-alc', 'public-read', 'invalid condition key'],
    ['StringLike', 's3:prefix', `home/\${aws:usrname}/*`, 'aws:usrname'],
    ['DateLessThan', 'aws:TokenIssueTime', '2026-12-24', 'not implemented'],
    ['NumericLessThan', 's3:TlsVersion', 1.3, 'not implemented'],
    ['Bool', 'aws:MultiFactorAuthPresent', false, 'no request has'],
    ['StringEquals', 'aws:SourceVpce', 'vpce-1', 'no request has'],
    ['ForAnyValue:StringNotEquals', 'ldap:groups', 'a', 'not implemented'],
    ['Null', 'aws:PrincipalOrgID', false, 'no request has'],
    ['StringLike', 's3:prefix', 'secret/*', 'only listings'],
    ['StringEquals', 'aws:SourceIp', '10.0.0.0/8', 'Use IpAddress'],
    ['IpAddress', 'aws:Referer', '10.0.0.0/8', 'does not fit'],
    ['NumericGreaterThan', 'aws:CurrentTime', 1798070400, 'does not fit'],
  ])('%s %s %j is refused', (operator, key, value, cause) => {
    expectRefusedAsNew(withCondition(operator, key, value), bounds, cause);
  });

  test.each([
    ['NotIpAddress', 'AWS:SourceIP', ['192.0.2.7/24', '2001:db8::/32', '::1']],
    ['DateLessThan', 'aws:CurrentTime', ['2026-12-24', '2026-12-24T10:00+01:00', 1798070400]],
    ['NumericLessThan', 's3:TlsVersion', '1.2'],
    ['Bool', 'aws:SecureTransport', [false, 'False']],
    ['StringNotEquals', 'aws:SourceVpce', 'vpce-1'],
    ['BoolIfExists', 'aws:MultiFactorAuthPresent', false],
    ['DateGreaterThan', 'aws:EpochTime', 1798070400],
    ['StringEquals', 's3:ExistingObjectTag/a/b', `\${aws:username, 'none'}\${*}`],
  ])('%s %s %j is accepted', (operator, key, value) => {
    const text = withCondition(operator, key, value);
    expect(parsePolicy(text, { ...bounds, isNew: true })).toHaveLength(1);
  });

  test('a key that appears twice is refused', () => {
    const text = withCondition('StringEquals', 's3:prefix', '"a":{').replace(
      '"Condition":{',
      '"Condition":{"String\\u0045quals":{"aws:Referer":"x"},',
    );
    expectRefusedAsNew(text, bounds, 'StringEquals appears twice');
  });

  test('empty Sids are no duplicates', () => {
    const twice = (Sid: string) =>
      parsePolicy(policyOf({ ...base, Sid }, { ...base, Sid }), { ...bounds, isNew: true });
    expect(twice('')).toHaveLength(2);
    expect(() => twice('a')).toThrow(withCode('s3-malformed-policy', 'must be unique'));
  });
});

test.each([
  [{ ...deny, Action: 's3:GetObjet' }, {}, 's3:getobjet'],
  [{ Effect: 'Allow', NotAction: 's3:DeleteObjects', Resource: '*' }, {}, 's3:deleteobjects'],
  [{ ...deny, Resource: 'arn:aws:s3::b/*' }, {}, 'not an ARN'],
  [{ ...deny, Principal: '*', NotPrincipal: { AWS: 'blue' } }, { bucket: 'b' }, 'not both'],
  [{ ...deny, Principal: {} }, { bucket: 'b' }, 'Invalid principal'],
  [{ ...deny, Principal: '*' }, { trust: true }, 'prohibited field Resource'],
  [{ ...deny, Principal: { Service: 's3.amazonaws.com' } }, { bucket: 'b' }, 'Service'],
  [{ ...deny, Principal: { AWS: '*', Federated: 'x' } }, { bucket: 'b' }, 'Federated'],
  [{ ...deny, Principal: '*', Resource: 'arn:aws:s3:::c*' }, { bucket: 'b' }, 'matches neither'],
  [{ ...deny, Principal: '*', Resource: 'arn:aws-cn:s3:::b/*' }, { bucket: 'b' }, 'neither'],
  [{ ...deny, Principal: '*', Action: 's3-object-lambda:GetObject' }, { bucket: 'b' }, 'action'],
  [{ ...deny, Action: 'ss3:GetObject' }, {}, 'ss3:getobject'],
  [{ ...deny, Action: 'iam:CreateAcessKey', Resource: '*' }, {}, 'iam:createacesskey'],
  [{ ...deny, Action: 'sts:GetSessionToken', Resource: '*' }, {}, 'needs no permission'],
  [{ ...deny, Resource: 'arn:aws:s3:::b' }, {}, 'applies to none'],
  [{ ...deny, Action: ['s3:GetObject', 's3:ListBucket'] }, {}, 's3:listbucket applies to none'],
  [{ ...deny, Action: 's3:ListAllMyBuckets', Resource: 'arn:aws:s3:::b' }, {}, 'resource *'],
  [{ ...deny, Action: 's3:*', Resource: 'arn:aws:s3:us-east-1::b/*' }, {}, 'matches no bucket'],
  [{ ...deny, Resource: 'arn:aws:s3::123456789012:b/*' }, {}, 'matches no bucket'],
  [{ ...deny, Action: 'iam:*', Resource: 'arn:aws:iam::q:user/*' }, { project: 'p' }, 'iam::p:'],
  [
    {
      ...deny,
      Action: 's3:DeleteObject',
      Condition: { Null: { 's3:ExistingObjectTag/a': false } },
    },
    {},
    'none of its actions',
  ],
])('%j is refused', (statement, bounds, cause) => {
  expectRefusedAsNew(policyOf(statement), bounds, cause);
});

test('a user policy may allow unknown actions and name other services', () => {
  const text = policyOf(
    { ...deny, Effect: 'Allow', Action: ['s3:HeadObject', 's3:ListObjects'] },
    { ...deny, Action: 's3:ListAllMyBuckets', Resource: '*' },
    { ...deny, Action: 'rds:*', Condition: { StringEquals: { 'rds:DatabaseClass': 'a' } } },
  );
  expect(parsePolicy(text, { isNew: true })).toHaveLength(3);
});

test.each([
  { Action: 's3:*', Resource: ['arn:aws:s3:::b', 'arn:aws:s3:*:*:b/*', 'arn:aws:s3:offsite::*'] },
  { Action: 's3:ReplicateDelete', Resource: 'arn:aws:s3:eu-west-1::copy/*' },
  { Action: 's3:PutObject', Resource: `arn:aws:s3:::\${aws:username}/*` },
  { Action: ['iam:Create*', 'iam:PassRole'], Resource: 'arn:aws:iam::*:role/*' },
  { Action: 'sts:AssumeRole', Resource: 'arn:aws:iam::q:role/r' },
  { Action: 's3:List*', Resource: '*', Condition: { StringLike: { 's3:prefix': 'a/*' } } },
])('a Deny of %j is accepted', (statement) => {
  const text = policyOf({ Effect: 'Deny', ...statement });
  expect(parsePolicy(text, { project: 'p', isNew: true })).toHaveLength(1);
});

test('the Null operator accepts True, as Bool does', () => {
  expect(conditionHolds('Null', undefined, ['True'])).toBe(true);
});

describe('a POST policy', () => {
  const parse = (more: object) => {
    const policy = { expiration: '2030-01-01T00:00:00Z', conditions: [], ...more };
    return parsePostPolicy(Buffer.from(JSON.stringify(policy)).toString('base64'));
  };
  const range = (min: unknown, max: unknown) => ['content-length-range', min, max];

  test.each([
    [{ Conditions: [] }, "Unexpected: 'Conditions'"],
    [{ expiration: '2030-02-30T00:00:00Z' }, 'expiration'],
    [{ conditions: [range(null, 5)] }, 'content-length-range'],
    [{ conditions: [range(0, '')] }, 'content-length-range'],
  ])('%j is refused', (more, cause) => {
    expect(() => parse(more)).toThrow(withCode('s3-invalid-policy-document', cause));
  });

  test('enforces every content-length-range', () => {
    const { lengths } = parse({ conditions: [range(1, '10'), range(0, 99)] });
    expect(lengths).toEqual({ min: 1, max: 10 });
  });
});

describe('a condition of an Allow', () => {
  const allowing = (Action: string, operator: string, key: string, value: unknown = 'arn:a') =>
    policyOf({
      Effect: 'Allow',
      Action,
      Resource: '*',
      Condition: { [operator]: { [key]: value } },
    });
  const verdictOf = (text: string, action: string, values?: readonly string[]) =>
    evaluatePolicy(parsePolicy(text, {}), {
      ...{ principal: undefined, action, resource: '*' },
      context: () => values,
    });

  test.each([
    ['iam:CreateUser', 'ArnNotEquals', 'iam:PermissionsBoundary'],
    ['iam:PassRole', 'StringNotLike', 'iam:PassedToService'],
    ['sts:AssumeRole', 'StringEqualsIfExists', 'sts:SourceIdentity'],
    ['admin:CreateServiceAccount', 'StringNotEquals', 'svc:DurationSeconds'],
    ['s3:GetObject', 'ForAllValues:StringEquals', 'ldap:groups'],
    ['s3:GetObject', 'StringNotEquals', 'jwt:department'],
    ['s3:GetObject', 'StringNotEquals', 'login.example:sub'],
  ])('%s with %s %s is refused, and a stored one allows nothing', (action, operator, key) => {
    const text = allowing(action, operator, key);
    expectRefusedAsNew(text, {}, 'not implemented');
    expect(verdictOf(text, action)).toBe('silent');
  });

  test.each([
    ['s3:GetObject', 'StringNotEquals', 'aws:SourceVpce', 'vpce-1'],
    ['s3:GetObject', 'BoolIfExists', 'aws:MultiFactorAuthPresent', true],
    ['s3:DeleteObject', 'StringNotEquals', 's3:ExistingObjectTag/keep', 'yes'],
    ['iam:PutUserPolicy', 'ArnNotEquals', 'iam:PolicyARN', 'arn:a'],
  ])('%s with %s %s would always hold, and is refused', (action, operator, key, value) => {
    expectRefusedAsNew(allowing(action, operator, key, value), {}, 'A condition of an Allow');
  });

  test('on iam:PolicyARN is evaluated', () => {
    const text = allowing('iam:AttachUserPolicy', 'ArnNotEquals', 'iam:PolicyARN');
    expect(parsePolicy(text, { isNew: true })).toHaveLength(1);
    const verdicts = [['arn:a'], ['arn:b'], undefined].map((values) =>
      verdictOf(text, 'iam:AttachUserPolicy', values),
    );
    expect(verdicts).toEqual(['silent', 'allow', 'silent']);
  });
});

test.each(['login.example/realm', 'keycloak:8080/realms/a', 'keycloak'])(
  'a trust policy reads the claims of %s',
  (issuer) => {
    const text = policyOf({
      Effect: 'Allow',
      Principal: { Federated: `arn:aws:iam::p:oidc-provider/${issuer}` },
      Action: 'sts:AssumeRoleWithWebIdentity',
      Condition: { StringNotEquals: { [`${issuer}:sub`]: 'ann' } },
    });
    expect(parsePolicy(text, { trust: true, isNew: true })[0]?.conditions).toEqual([
      { operator: 'StringNotEquals', key: `${issuer}:sub`, values: ['ann'] },
    ]);
  },
);
