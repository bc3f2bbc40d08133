import { expect, test } from 'vitest';
import { fitsGlob } from './glob.ts';

test.each([
  ['*', 'web', true],
  ['w*b*', 'web', true],
  ['*_db', 'a_db_db', true],
  ['*_db', 'a_db2', false],
  ['web?', 'web', false],
  ['web[0-9]', 'web7', true],
  ['web[!0-9]', 'web7', false],
  ['web[', 'web[', true],
  ['*a'.repeat(50), `${'a'.repeat(200)}b`, false],
])('matches the pattern %s against %s', (pattern, name, fits) => {
  expect(fitsGlob(pattern, name)).toBe(fits);
});
