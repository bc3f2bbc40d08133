import { expect, test } from 'vitest';
import { VirtualClock } from '#common';
import { withCode } from '#common/testing/failures';
import { noAmount } from './quota-meter.ts';
import { ratesIn, withRates } from './rate-limits.ts';
import { RateMeters } from './rate-meters.ts';

const limit = { key: 'rate a', requests: 100, bytes: null };

test.each([[[8, 0, 0]], [[8, 8, 8]], [[64, 1, 8]]])(
  'three members with %j clients admit about the limit together',
  async (clients) => {
    const clock = new VirtualClock();
    const tallyOf = async (member: RateMeters) => {
      const objects = member.findSpent(limit.key)?.requests ?? 0;
      return { admitted: { ...noAmount, objects }, ended: noAmount };
    };
    const members: RateMeters[] = clients.map(
      (_, self) =>
        new RateMeters(
          clock,
          () =>
            new Map(members.flatMap((one, at) => (at === self ? [] : [[`${at}`, tallyOf(one)]]))),
        ),
    );
    let served = 0;
    const send = (member: RateMeters) => {
      const waitMs = member.spend([limit], { requests: 1, bytes: 0 }, null) ?? 0;
      clock.after(waitMs + 2, () => {
        served += 1;
        send(member);
      });
    };
    for (const [at, member] of members.entries())
      for (let client = 0; client < (clients[at] ?? 0); client++) send(member);
    for (let step = 0; step < 20; step++) await clock.advance(1000);
    expect(served / 20).toBeGreaterThan(90);
    expect(served / 20).toBeLessThan(120);
  },
);

test.each([0, 5_000])('a limit that is lowered after %i ms leaves no debt', async (idleMs) => {
  const clock = new VirtualClock();
  const meters = new RateMeters(clock, () => new Map());
  meters.spend([limit], { requests: 100, bytes: 0 }, null);
  await clock.advance(idleMs);
  const waitMs = meters.spend([{ ...limit, requests: 1 }], { requests: 1, bytes: 0 }, 20_000);
  expect(waitMs).toBe(idleMs === 0 ? 1_000 : 0);
});

test('any bucket name survives in the fields, and removing all limits leaves none', () => {
  const name = 'a b+c&d=e,ü%';
  const fields = withRates(withRates({ other: '' }, { bytes: 5 }), { requests: 7 }, name);
  expect(ratesIn(fields)).toEqual({
    project: { requests: null, bytes: 5 },
    buckets: new Map([[name, { requests: 7, bytes: null }]]),
  });
  expect(withRates(withRates(fields, { bytes: null }), { requests: null }, name)).toEqual({
    other: '',
  });
  expect(() => withRates({}, { bytes: 1 }, 'x'.repeat(8000))).toThrow(withCode('rate-limits-full'));
});
