import { expect, test } from 'vitest';
import type { Ring } from '#ring';
import { losesMajority } from './loses-majority.ts';

const ring = {
  partitionCount: 2,
  primaries: (partition: number) => [0, 1, 2].map((at) => ({ id: 3 * partition + at })),
} as unknown as Ring;

test.each([
  { removed: [0, 3], unusable: [], loses: false },
  { removed: [3, 4], unusable: [], loses: true },
  { removed: [3], unusable: [4], loses: true },
  { removed: [3], unusable: [3], loses: false },
  { removed: [0], unusable: [3, 4], loses: false },
])(
  'removing $removed while $unusable are unusable loses a majority: $loses',
  ({ loses, ...absent }) => {
    expect(losesMajority(ring, absent)).toBe(loses);
  },
);
