import { expect, test } from 'vitest';
import { buildRing, parseRingSpec } from '#ring';
import { findRemovalRisk } from './removal-risk.ts';

const devices = [1, 1, 2, 2, 3, 3].map((zone, id) => ({
  id,
  region: 1,
  zone,
  ip: `10.0.0.${zone}`,
  port: 1,
  device: `d${id + 1}`,
  weight: 1,
}));
const { ring } = buildRing(parseRingSpec({ part_power: 5, replicas: 3, overload: 0, devices }));
const removal = { lost: new Set([0, 1]), unusable: [0, 1], codes: [{ k: 4, m: 2 }] };

test('one dead machine of three may be removed', () => {
  expect(findRemovalRisk(ring, removal)).toBeUndefined();
});

test("a dead machine may not be removed while another machine's disk is unusable", () => {
  expect(findRemovalRisk(ring, { ...removal, unusable: [2] })).toContain('no majority');
});

test('a dead machine may not be removed if it has more fragments than a code can lose', () => {
  expect(findRemovalRisk(ring, { ...removal, codes: [{ k: 5, m: 1 }] })).toContain('5+1');
});
