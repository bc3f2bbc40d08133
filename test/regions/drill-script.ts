/** The disaster drill of docs/tutorial/two-regions.md, and what it must print. */
import { expect } from 'vitest';
import { scriptOf } from '../conformance/guides/guide-script.ts';

export const drillScript = scriptOf('tutorial/two-regions.md', 'Disaster drill');

/** The script's own `cmp` commands have checked the large objects and the locked version. */
export function expectDrillOutput(printed: string): void {
  const [before, rest = ''] = printed.split('Removed region paris');
  const [lost = '', restored] = rest.split('Every bucket and volume has the copies');
  expect(before).toContain('region oslo: connected, lag');
  expect(before).toMatch(/^ordered in paris$/m);
  for (const bucket of ['orders', 'films', 'films_segments']) {
    expect(lost).toMatch(new RegExp(`^bucket +AUTH_\\w+/${bucket} +eu +paris +no copy`, 'm'));
    expect(lost).toMatch(
      new RegExp(`! \\d buckets have fewer copies .*/${bucket} \\(none in paris`),
    );
  }
  expect(lost).toMatch(/! 1 volume has fewer copies .* Remedy: .*`\S*pileus region protect/);
  expect(restored).toMatch(/^ordered in paris\nordered in oslo\nON\tAES256$/m);
  expect(restored).toMatch(/^healthy, /m);
  expect(restored).toMatch(/^stored data: .*nothing lost$/m);
  expect(restored).not.toMatch(/^ {2}! /m);
  expect(restored).toContain('region lyon: connected, lag');
  expect(printed).not.toContain('Pattern verification failed');
  expect(printed.match(/^read \d+\/\d+ bytes/gm)).toHaveLength(3);
}
