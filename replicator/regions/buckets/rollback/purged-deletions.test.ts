import { expect, test } from 'vitest';
import { type BucketRegions, decodeStamp } from '#objects/for-replicator';
import { hasReceived } from './purged-deletions.ts';

const copies = ['paris', 'oslo', 'rome'].map((tag) => ({
  tag,
  region: tag,
  regionId: tag,
  isLeaving: false,
}));
/** Oslo's clock is ahead, so its floor is above the present time in paris. Rome is new. */
const oslo: BucketRegions = {
  ...{ uid: 'u', policy: 'eu', home: 'paris', term: 0, revision: 1, awaited: [], copies },
  ...{ isClosing: false, self: 'oslo', isDrained: false, floorUs: 900, receivedUs: { paris: 100 } },
};

test.each([
  ['a write that had arrived', '50 paris', true],
  ['one whose stamp is ahead of its clock', '800 paris paris=50', true],
  ['a later write below the floor', '150 paris', false],
  ['an own write', '800 oslo', true],
  ['an own write above the floor', '950 oslo', false],
  ['a write from before the bucket had copies', '50', true],
  ['a write of a copy that was added since', '50 rome', false],
  ['a write of a copy that had left', '50 lyon', true],
])('%s may have been purged: %s %s', (_, stamp, expected) => {
  expect(hasReceived(oslo, decodeStamp(stamp))).toBe(expected);
});
