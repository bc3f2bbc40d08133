import { expect, test } from 'vitest';
import { withCode } from '../testing/failures.ts';
import { parseInteger, parseNumber } from './numbers.ts';
import { findOnlyMatch } from './only-match.ts';
import { parseTime } from './times.ts';
import { parseOrigin, parseServerUrl, parseUrl } from './urls.ts';

const range = { min: 0, max: 1e9 };
const nowMs = Date.UTC(2027, 0, 1);
const past = (text: string) => parseTime(text, nowMs, 'past');

test('a number is refused if it is empty, or if its point may group thousands', () => {
  const whole = (text: string) => parseInteger(text, range);
  expect(['1000', '1e3', '0x10', '+5', '5.0'].map(whole)).toEqual([1000, 1000, 16, 5, 5]);
  expect(['3.638', '0.000', '1.0005'].map((text) => parseNumber(text, range))).toEqual([
    3.638, 0, 1.0005,
  ]);
  expect(() => whole('1.000')).toThrow(withCode('bad-input', 'can mean 1 or 1000'));
  for (const text of ['', ' ', '1,000', '1.5', '30d', '-1', 'Infinity', '1.000.000'])
    expect(() => whole(text), text).toThrow(withCode('bad-input'));
});

test('a time with a zone means the same in every notation', () => {
  const texts = [
    ...['2026-05-01T12:00:00Z', '2026-05-01 14:00+02:00', '2026-05-01T07:00:00.000-0500'],
    ...['20260501T120000Z', '2026/5/1 12:00 UTC', '2026-05-01 12:00 GMT', '1-May-2026 12:00 UTC'],
    ...['Fri May  1 12:00:00 UTC 2026', 'Fri, 01 May 2026 14:00:00 +0200', 'May 1, 2026 12:00 UTC'],
    ...['Fri May 1 15:00:00 2026 +0300', 'Fri May  1 08:00:00 AM EDT 2026', '2026-5-1 14:00 UTC+2'],
    'Fri May 01 2026 14:00:00 GMT+0200 (Central European Summer Time)',
  ];
  for (const text of texts) expect(past(text), text).toBe(Date.UTC(2026, 4, 1, 12));
});

test('a time without a zone is local, with or without the hour', () => {
  for (const text of ['2026-12-03', '2026-12-03 00:00', '2026/12/03', '3 December 2026'])
    expect(past(text), text).toBe(new Date(2026, 11, 3).getTime());
});

test('a duration counts from now', () => {
  expect(['-2h', '2h'].map(past)).toEqual([nowMs - 7_200_000, nowMs - 7_200_000]);
  expect(parseTime('1d', nowMs, 'future')).toBe(nowMs + 86_400_000);
  expect(() => parseTime('-1d', nowMs, 'future')).toThrow(withCode('bad-input'));
});

test.each([
  ['Jan 01 09:04:26', 'no year'],
  ['03.12.2026', 'order of day and month'],
  ['12/03/26', 'order of day and month'],
  ['2026-02-30', 'no day 30'],
  ['Feb 30 2026', 'no day 30'],
  ['1.000d', 'can mean'],
  ['99999999d', '1,000 years'],
  ...['2026', '10', '', 'yesterday', 'backup 7', '2026-05-01 25:00'].map((text) => [
    text,
    'expected a date',
  ]),
])('the time "%s" is refused: %s', (text, cause) => {
  expect(() => past(text)).toThrow(withCode('bad-input', cause));
});

test.each([
  ...['1 May 2026 1230', '9 1 May 2026', 'noon 1 May 2026', '2026-05-01 12:00 (UTC)'],
  ...['2026-05-01 12-15', '2026-0501', '2026-05-01 12:00:00 +0800 CST'],
])('no part of "%s" is skipped or taken for a zone', (text) => {
  expect(() => past(text)).toThrow(withCode('bad-input'));
});

test("an abbreviation of several zones is refused, unless it is the machine's", () => {
  for (const [zone, hours] of Object.entries({ CST: 6, CDT: 5, PST: 8 })) {
    const read = () => past(`Fri Jan  1 00:00:00 ${zone} 2027`);
    if (new Date(nowMs).getTimezoneOffset() === 60 * hours)
      expect(read()).toBe(nowMs + hours * 3_600_000);
    else expect(read).toThrow(withCode('bad-input', 'several time zones'));
  }
});

test('an origin becomes what a browser sends', () => {
  for (const text of ['https://App.Example.org/', ' https://app.example.org:443'])
    expect(parseOrigin(text)).toBe('https://app.example.org');
  expect(parseOrigin('https://*.example.org:443')).toBe('https://*.example.org');
  expect(parseOrigin('https://bücher.example')).toBe('https://xn--bcher-kva.example');
  for (const text of [
    '*',
    '*.example.org',
    'http://localhost:*',
    'http://[::1]:443',
    'app://local',
    'null',
  ])
    expect(parseOrigin(text)).toBe(text);
  for (const text of ['', 'example.org', 'localhost:3000', 'https://', 'https://a/b', 'http://a:b'])
    expect(() => parseOrigin(text), text).toThrow(withCode('bad-input'));
});

test('a URL needs its scheme, and that of a server has no path', () => {
  expect(parseUrl('HTTP://a:9090/hook').href).toBe('http://a:9090/hook');
  expect(() => parseUrl('localhost:9090')).toThrow(withCode('bad-input', 'http:// or https://'));
  expect(() => parseUrl('http://a:99999')).toThrow(withCode('bad-input', 'port'));
  expect(() => parseServerUrl('http://a/b')).toThrow(withCode('bad-input', 'without a path'));
});

test('an ID wins over names, and several matches of a name are listed', () => {
  const all = [
    { id: 'a', name: 'b' },
    { id: 'b', name: 'x' },
    { id: 'c', name: 'x' },
  ];
  const find = (idOrName: string) =>
    findOnlyMatch(all, { kind: 'stack', idOrName, describe: ({ name }) => name });
  expect([find('b'), find('none')]).toEqual([all[1], undefined]);
  expect(() => find('x')).toThrow(withCode('stack-name-ambiguous', 'b (x), c (x)'));
});
