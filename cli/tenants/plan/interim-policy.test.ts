import { expect, test } from 'vitest';
import { denyingAll, interimPolicy, isNarrower } from './interim-policy.ts';

const allow = (...Resource: string[]) => ({ Effect: 'Allow', Action: 's3:GetObject', Resource });
const deny = (...Resource: string[]) => ({ ...allow(...Resource), Effect: 'Deny' });
const policy = (...Statement: ReturnType<typeof allow>[]) => ({ Version: '2012-10-17', Statement });

test('the interim keeps what both allow, and what either denies', () => {
  const former = policy(allow('a/*'), allow('b/*'), deny('a/x'));
  const next = policy(allow('a/1/*'), allow('c/*'), deny('a/y'));
  expect(interimPolicy(former, next)).toEqual(policy(allow('a/1/*'), deny('a/x'), deny('a/y')));
  expect(interimPolicy(policy(allow('a')), policy(allow('b')))).toBeNull();
});

test('policies of different versions or dialects have nothing in common', () => {
  const one = policy(allow('a'));
  for (const other of [{ Statement: one.Statement }, { ...one, Id: 'MinIO:x' }])
    expect([interimPolicy(one, other), isNarrower(one, other)]).toEqual([denyingAll, false]);
});

test.each([
  [policy(allow('a')), policy(allow('a', 'b')), true],
  [policy(allow('a?')), policy(allow('a*')), true],
  [policy(allow('a*')), policy(allow('a?')), false],
  [policy(deny('a')), null, true],
  [null, policy(allow('a')), true],
  [null, policy(allow('a'), deny('b')), false],
])('%j is narrower than %j: %j', (next, former, expected) => {
  expect(isNarrower(next, former)).toBe(expected);
});
