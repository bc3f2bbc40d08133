/** When one statement applies. `policies.test.ts` has the language of policies. */
import { expect, test } from 'vitest';
import { accountNumber } from './account-number.ts';
import { evaluatePolicy } from './evaluate-policy.ts';
import { MatchBudget } from './glob.ts';
import type { PolicyRequest } from './policy-request.ts';
import type { Condition, Statement } from './policy-types.ts';

const userArn = 'arn:aws:iam::p:user/ann';
const principal = { accountId: 'p', canonicalId: 'c', arns: [userArn] };
const nobody = { everyone: false, aws: [], canonical: [], inverted: false };
const variable = (name: string) => `\${${name}}`;
const when = (key: string, value: string, more: Partial<Condition> = {}) => ({
  conditions: [{ operator: 'StringEquals', key, values: [value], ...more }],
});
const given = (key: string, value: string) => ({
  context: (asked: string) => (asked === key ? [value] : undefined),
});

/** Whether the statement applies as an Allow, and as a Deny. */
function applies(fields: Partial<Statement>, asked: Partial<PolicyRequest> = {}): string {
  const statement = {
    position: 1,
    actions: ['*'],
    notActions: false,
    resources: ['*'],
    notResources: false,
    conditions: [],
    ...fields,
  };
  const request = {
    principal,
    action: 's3:GetObject',
    resource: 'arn:aws:s3:::b/k',
    context: () => undefined,
    ...asked,
  };
  const verdicts = [true, false].map((allows) =>
    evaluatePolicy([{ ...statement, allows }], request, new MatchBudget()),
  );
  return verdicts.filter((verdict) => verdict !== 'silent').join(' ');
}

const both = 'allow deny';

test("a Deny also applies to a name without its region's suffix", () => {
  const suffixed = { principal: { ...principal, arns: [`${userArn}-2`], nameSuffix: '-2' } };
  expect(applies({ principals: { ...nobody, aws: [userArn] } }, suffixed)).toBe('deny');
  const onKey = (key: string) => applies(when(key, 'ann'), { ...suffixed, ...given(key, 'ann-2') });
  expect(['aws:username', 'aws:principalarn', 's3:prefix'].map(onKey)).toEqual([
    'deny',
    'deny',
    '',
  ]);
});

test('a principal is named by its canonical ID, and a statement for anonymous callers omits it', () => {
  expect(applies({ principals: { ...nobody, canonical: ['c'] } })).toBe(both);
  expect(applies({ principals: { ...nobody, aws: ['arn:aws:iam:::user/c'] } })).toBe(both);
  expect(applies({ isForAnonymous: true })).toBe('');
  expect(applies({ isForAnonymous: true }, { principal: undefined })).toBe(both);
});

test('an Allow must cover a whole prefix, and a Deny any part of it', () => {
  const resources = ['arn:aws:s3:::b/k/secret'];
  const prefix = { isPrefix: true };
  expect(applies({ resources }, prefix)).toBe('deny');
  expect(applies({ resources, notResources: true }, prefix)).toBe('deny');
  expect(applies(when('s3:existingobjecttag/a', 'x'), prefix)).toBe('deny');
  expect(applies(when('s3:existingobjecttag/a', 'x'))).toBe('');
  expect(applies(when('s3:prefix', 'x'), prefix)).toBe('');
  // MinIO's name of a bucket is no prefix.
  expect(applies({ resources, isMinio: true }, { ...prefix, resource: 'arn:aws:s3:::b' })).toBe('');
});

test('a condition that is not evaluated never allows', () => {
  const negated = { operator: 'StringNotEquals', isUnevaluated: true } as const;
  expect(applies(when('aws:sourcevpc', 'x', negated))).toBe('deny');
});

test('a Deny of some policies covers an attachment that names none', () => {
  const attach = { action: 'iam:AttachUserPolicy' };
  expect(applies(when('iam:policyarn', 'x'), attach)).toBe('deny');
  expect(applies(when('iam:policyarn', 'x'), { ...attach, ...given('iam:policyarn', 'y') })).toBe(
    '',
  );
  expect(applies(when('iam:policyarn', 'x'))).toBe('');
  expect(applies(when('s3:prefix', 'x'), attach)).toBe('');
});

test('only keys about accounts take the account of an ARN, and account numbers', () => {
  const number = accountNumber('p');
  expect(applies(when('aws:resourceaccount', 'p'), { resource: userArn })).toBe(both);
  expect(applies(when('s3:prefix', 'p'), { resource: userArn })).toBe('');
  expect(applies(when('s3:prefix', number), given('s3:prefix', number))).toBe(both);
});

test("MinIO's rules for actions and conditions apply only to its policies", () => {
  const implied = { actions: ['s3:getobjectversion'] };
  const absent = when('s3:max-keys', '1', { operator: 'NumericNotEquals' });
  expect([applies(implied), applies({ ...implied, isMinio: true })]).toEqual(['', both]);
  expect([applies(absent), applies({ ...absent, isMinio: true })]).toEqual([both, '']);
});

test.each(['*', '?', '$'])('the variable for %s is that character', (character) => {
  for (const operator of ['StringEquals', 'StringLike']) {
    const statement = when('s3:prefix', variable(character), { operator });
    expect(applies(statement, given('s3:prefix', character))).toBe(both);
    expect(applies(statement, given('s3:prefix', 'x'))).toBe('');
  }
});
