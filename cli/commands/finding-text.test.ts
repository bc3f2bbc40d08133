import { expect, test } from 'vitest';
import { renderFinding, renderVerification } from './finding-text.ts';

test("a finding escapes the user's names, and says when its ranges are cut short", () => {
  const what = 'volume a\nlost: \u001b[2J';
  const found = { state: 'lost', kind: 'volume', what, remedy: 'delete it' } as const;
  expect(renderFinding({ ...found, ranges: [[512, 512]], bytes: 1024 })).toEqual([
    'lost: volume a\\nlost: \\u001b[2J',
    expect.stringContaining('bytes 512-1023 and more'),
    '  Remedy: delete it',
  ]);
});

test('what is unknown is never shown as nothing lost', () => {
  const completedAt = new Date(0).toISOString();
  const known = { state: 'current', completedAt, lost: 0, unavailable: 0 } as const;
  const lineOf = (change: object) =>
    renderVerification({ ...known, isLossUnchecked: false, findings: [], ...change }, 5000);
  expect(lineOf({})).toContain('nothing lost');
  for (const change of [{ lost: null }, { unavailable: 2 }, { completedAt: null }])
    expect(lineOf(change)).toMatch(/unknown$|not yet verified$/);
});
