import { expect, test } from 'vitest';
import { base64Pattern } from './injected-files.ts';

test('base64 may hold white space, and a long run of it is checked in linear time', () => {
  const isBase64 = (text: string) => new RegExp(base64Pattern, 'u').test(text);
  const samples = ['', 'aGk=', 'aG\nk=\n', 'aA== ', 'a===', 'a=b', 'a!'];
  expect(samples.filter(isBase64)).toEqual(samples.slice(0, 4));
  // A quadratic pattern would need hours for this.
  expect(isBase64(`${' '.repeat(4_000_000)}!`)).toBe(false);
});
