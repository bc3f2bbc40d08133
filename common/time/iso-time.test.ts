import { expect, test } from 'vitest';
import { isoDate, isoMicros, isoSeconds, parseIsoTime } from './iso-time.ts';

test.each([
  ['2026-11-27', '2026-11-27T00:00:00.000000Z'],
  ['20261127T210005Z', '2026-11-27T21:00:05.000000Z'],
  ['2026-11-27 21:00:05,0000421234', '2026-11-27T21:00:05.000042Z'],
  ['2026-11-27T21:00-0530', '2026-11-28T02:30:00.000000Z'],
  ['1969-12-31T23:59:59.25', '1969-12-31T23:59:59.250000Z'],
])('parses and prints %s', (text, printed) => {
  const us = parseIsoTime(text) ?? Number.NaN;
  expect([isoMicros(us), isoSeconds(us, ''), isoDate(us)]).toEqual([
    printed,
    printed.slice(0, 19),
    printed.slice(0, 10),
  ]);
});

test.each(['2026-02-30', '2011/01/01', '2026-11-27T21:00+25:00', '1764277200', ''])(
  'refuses %j',
  (text) => {
    expect(parseIsoTime(text)).toBeUndefined();
  },
);
