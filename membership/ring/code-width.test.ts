import { expect, test } from 'vitest';
import { withCode } from '#common/testing/failures';
import { parseCodingPolicies } from '#objects';
import { checkShrink, policiesLost, widthProblems } from './code-width.ts';

const stored = [{ k: 3, m: 1 }];
const shrink = (from: number, to: number, policies: string, codes = stored) =>
  checkShrink({ from, to }, parseCodingPolicies(policies), async () => codes);

test('a ring does not shrink below the code of stored blobs', async () => {
  await expect(shrink(4, 3, 'cold=3+1')).rejects.toThrow(
    withCode('ring-too-small', /policy cold\), which needs 4 devices/),
  );
  await expect(shrink(4, 3, '')).rejects.toThrow(withCode('ring-too-small', /3\+1, which needs/));
  await expect(shrink(4, 3, 'cold=2+1')).rejects.toMatchObject({ code: 'ring-too-small' });
});

test("a ring may shrink to the code's width, below it while no blob has the code, and always grow", async () => {
  const allowed = [
    shrink(5, 4, 'cold=3+1'),
    shrink(4, 3, 'cold=3+1=shared'),
    shrink(4, 3, 'cold=3+1', []),
    shrink(2, 3, 'cold=3+1'),
  ];
  await expect(Promise.all(allowed)).resolves.toHaveLength(4);
  const policies = parseCodingPolicies('cold=3+1 small=2+1 wide=8+4 lax=3+1=shared');
  expect(policiesLost({ from: 4, to: 3 }, policies)).toEqual(['cold']);
});

test('a ring that is already too small is reported', () => {
  const policies = parseCodingPolicies('cold=3+1');
  expect(widthProblems({ stored, policies }, 4)).toEqual([]);
  expect(widthProblems({ stored, policies }, 3)).toEqual([
    expect.stringMatching(/policy cold.*the ring has 3.*Remedy: add a device/),
  ]);
});
