import { expect, test } from 'vitest';
import { isWhollyReplicated } from './create-stores.ts';

test.each([
  [1, 1, false],
  [1, 2, false],
  [1.5, 1.75, false],
  [2, 1.75, false],
  [2, 3, true],
])('between %d and %d replicas, every record has a second copy: %s', (now, next, expected) => {
  const map = { ring: { replicaCount: now }, next: { replicaCount: next } };
  expect(isWhollyReplicated(map)).toBe(expected);
});
