import { expect, test } from 'vitest';
import { acceptsVersion, isOlder, releaseMismatch, version, worksWith } from './version.ts';

test('versions one step apart work together, others do not', () => {
  expect(worksWith(version, version)).toBe(true);
  expect(worksWith('1.2.0', '1.3.9')).toBe(true);
  expect(worksWith('1.3.9', '1.2.0')).toBe(true);
  expect(worksWith('1.2.0', '1.4.0')).toBe(false);
  expect(worksWith('1.9.0', '2.0.0')).toBe(false);
  expect(worksWith('1.2.0', 'what')).toBe(false);
});

test('release 0.8 runs beside 0.7 and 0.9 only', () => {
  const all = [undefined, '0.1.0', '0.4.0', '0.6.1', '0.7.0', '0.8.0', '0.9.0', '0.10.0'];
  const refused = all.filter((one) => releaseMismatch('Node a', one));
  expect(refused).toEqual([undefined, '0.1.0', '0.4.0', '0.6.1', '0.10.0']);
  expect(releaseMismatch('Node a', '0.1.0')?.message).toMatch(/0.3 or earlier.*Stop all machines/);
});

test('the version in a join request of release 0.4 is refused', () => {
  expect(acceptsVersion('0.2.0+really0.4.0')).toBe(false);
});

test('versions are ordered by their numbers', () => {
  expect([isOlder('0.9.0', '0.10.0'), isOlder('0.5.0', '0.5.0')]).toEqual([true, false]);
});
