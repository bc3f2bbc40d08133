import { expect, it } from 'vitest';
import { randomSecret, seededRandom } from './random.ts';

it('a secret never starts with a hyphen, which would read as an option', () => {
  const random = seededRandom(1);
  const secrets = Array.from({ length: 2000 }, () => randomSecret(random, 18));
  expect(secrets.filter((secret) => !/^\w[\w-]{23}$/.test(secret))).toEqual([]);
  expect(new Set(secrets).size).toBe(secrets.length);
});
