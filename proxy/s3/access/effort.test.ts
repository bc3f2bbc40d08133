import { expect, test } from 'vitest';
import { evaluatePolicy } from './evaluate-policy.ts';
import { matchBudgetOf } from './glob.ts';
import { parsePolicy } from './policy-document.ts';

/** Authorizes 100 keys of one request. */
function bulk(patterns: readonly string[], key: string) {
  const Resource = patterns.map((pattern) => `arn:aws:s3:::b/${pattern}`);
  const Statement = [{ Effect: 'Deny', Principal: '*', Action: 's3:*', Resource }];
  const policy = parsePolicy(JSON.stringify({ Version: '2012-10-17', Statement }), { bucket: 'b' });
  const question = {
    principal: undefined,
    action: 's3:DeleteObject',
    resource: `arn:aws:s3:::b/${key}`,
    context: () => undefined,
  };
  const request = {};
  let steps = 0;
  const verdicts = Array.from({ length: 100 }, () => {
    const effort = matchBudgetOf(request);
    const before = effort.steps;
    const verdict = evaluatePolicy(policy, question, effort);
    steps += before - effort.steps;
    return verdict;
  });
  return { verdicts, steps };
}

test('an ordinary policy is evaluated for every key of a bulk request', () => {
  const patterns = Array.from({ length: 40 }, (_, at) => `*/team-${at}/*.pdf`);
  expect(new Set(bulk(patterns, 'k'.repeat(1_024)).verdicts)).toEqual(new Set(['silent']));
});

test("an expensive policy denies once it has used up the request's matching budget", () => {
  const patterns = Array.from({ length: 6 }, (_, at) => `*${'a'.repeat(500)}${at}`);
  const { verdicts, steps } = bulk(patterns, 'a'.repeat(1_024));
  expect(verdicts[0]).toBe('silent');
  expect(new Set(verdicts.slice(1))).toEqual(new Set(['deny']));
  expect(steps).toBeLessThan(7_100_000);
});
