import { expect, test } from 'vitest';
import { linkProblems } from './link-report.ts';
import { rankSuccessors } from './successors.ts';
import { decideVerdict, findIntermediary, type MemberReport } from './verdict.ts';

/** A member is a letter, and a capital one is down. The cut `ab` means that a misses b. */
function verdictOf(names: string, cuts = '', changes: Record<string, object> = {}) {
  const voters = [...names.toLowerCase()];
  const reportOf = (name: string): MemberReport => ({
    name,
    isLeading: false,
    misses: voters.filter((other) => !names.includes(other) || cuts.includes(name + other)),
    ...changes[name],
  });
  return decideVerdict({
    members: voters.map((name) => ({ name, state: 'active', ...changes[name] })),
    electorate: { term: 1, serial: 1, voters, formerVoters: voters },
    reports: new Map(
      voters.filter((one) => names.includes(one)).map((one) => [one, reportOf(one)]),
    ),
  });
}

test.each([
  ['abc', 'ab ba', 'fit fit fit', 'a,b'],
  ['abc', 'ba', 'fit fit fit', 'a,b'],
  ['abC', '', 'fit fit down', ''],
  ['aBC', '', 'cut-off down down', ''],
  ['abcde', 'ab ac ad', 'cut-off fit fit fit fit', 'a,b a,c a,d'],
])('members %s with the cuts "%s" are %s', (names, cuts, states, links) => {
  const { members, brokenLinks } = verdictOf(names, cuts);
  expect(members.map(({ state }) => state).join(' ')).toBe(states);
  expect(brokenLinks.join(' ')).toBe(links);
});

test('a detour joins only connected members', () => {
  expect(findIntermediary(verdictOf('abcde', 'ab ac bd'), ['a', 'b'])).toBe('e');
  expect(findIntermediary(verdictOf('abcde', 'ab ac ad'), ['a', 'b'])).toBeUndefined();
});

test('successors are fit, and those that stay and have all links come first', () => {
  const rank = (...given: Parameters<typeof verdictOf>) =>
    rankSuccessors(verdictOf(...given), { controller: 'b' }).join('');
  expect(rank('aBcde')).toBe('cdea');
  expect(rank('aBcde', 'cd')).toBe('eacd');
  expect(rank('aBcde', '', { c: { problem: 'wrong clock' }, d: { state: 'leaving' } })).toBe('ead');
  expect(rank('aBc', '', { a: { version: '0.10.0' }, c: { version: '0.9.0' } })).toBe('ac');
});

test('status names a broken link and a member that is cut off, and advises no removal', () => {
  const members = [...'abcde'].map((name, at) => ({ name, host: `10.0.0.${at + 1}` }));
  const lines = linkProblems(verdictOf('abcde', 'ab ac ad bc'), members);
  expect(lines).toEqual([
    expect.stringContaining(
      'a is running, but is cut off from the majority: it has no link to b, c',
    ),
    expect.stringMatching(/link between b and c is broken.*between 10.0.0.2 and 10.0.0.3/),
  ]);
  expect(lines.join()).not.toMatch(/remove|recover/);
});
