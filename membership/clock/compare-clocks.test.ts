import { expect, test } from 'vitest';
import { compareClocks, type MemberClock } from './compare-clocks.ts';

/** Times are offsets from the true time, and the tolerance is 10. */
type Shown = Omit<MemberClock, 'name'>;
const base = { isSynchronized: false, confirmations: 0 };
const steady = (wallUs = 0): Shown => ({ ...base, wallUs, exactUs: wallUs, history: 'steady' });
const jumped = (wallUs: number): Shown => ({ ...base, wallUs, exactUs: 0, history: 'jumped' });
const booted = (wallUs: number): Shown => ({ ...base, wallUs, exactUs: null, history: 'gap' });
const fresh = (wallUs: number): Shown => ({ ...steady(wallUs), exactUs: null });

/** The verdict of the first member. */
function verdictOf(clocks: readonly Shown[], voters = 3) {
  const [own, ...others] = clocks.map((clock, at) => ({ ...clock, name: `m${at + 1}` }));
  if (own === undefined) throw new Error('no member');
  const isQuorum = (names: readonly string[]) =>
    2 * names.filter((name) => Number(name.slice(1)) <= voters).length > voters;
  return compareClocks({ own, others, isQuorum, toleranceUs: 10, hasWaited: true });
}

test.each<[string, Shown[], number | undefined, boolean]>([
  ['small differences', [steady(-7), steady(0), steady(8)], 0, true],
  ['one clock drifts away', [steady(30), steady(), steady()], 0, true],
  ['one clock jumps', [jumped(900), steady(), steady()], 0, true],
  ['a wrong date while another member is down', [booted(900), steady()], 0, true],
  ['a new member is wrong while another is down', [fresh(900), steady()], 0, false],
  ['the first machine was always wrong', [steady(900), fresh(0), fresh(0)], 0, true],
  ['two jump together', [steady(), jumped(900), jumped(900)], 0, false],
  ['two boot with the same wrong date', [booted(900), booted(900), steady()], 0, false],
  ['all jump together', [jumped(900), jumped(900), jumped(900)], 0, false],
  [
    'one reboots after a bad NTP server has moved all',
    [{ ...fresh(900), isSynchronized: true }, jumped(900), jumped(900)],
    0,
    false,
  ],
  ['all were off for a weekend', [booted(0), booted(0), booted(900)], 0, true],
  ['no two agree', [steady(), steady(30), steady(60)], undefined, false],
  [
    'an operator has confirmed a common jump',
    [jumped(900), { ...steady(900), confirmations: 1 }, jumped(900)],
    900,
    true,
  ],
])('%s', (_, clocks, timeUs, isConfirmed) => {
  expect(verdictOf(clocks)).toMatchObject({ timeUs, isConfirmed });
});

test('a member without a quorum decides nothing', () => {
  expect(verdictOf([fresh(900)])).toBeUndefined();
});

test('of two members, only a spare with a wrong clock is outvoted', () => {
  const outvoted = { timeUs: 0, isConfirmed: true, hasQuorum: true };
  expect(verdictOf([steady(), jumped(900)], 1)).toMatchObject(outvoted);
  expect(verdictOf([jumped(900), steady()], 1)).toMatchObject({ timeUs: 0, hasQuorum: false });
});
